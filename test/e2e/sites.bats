#!/usr/bin/env bats
# Follows docs/sites.md. etcd1 and etcd2 are the large site. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-sites --lbs 0
  setting 'config: { heartbeat-interval: 200, election-timeout: 2000 }'
  runbook all --yes
}

teardown_file() {
  lab_down
}

value() { ctl "$1" get "$2" --print-value-only; }

@test 'writes go on without the small site, which catches up afterwards' {
  fault partition etcd3
  eventually 30 ctl etcd1 put /before yes
  fault heal etcd3
  eventually 60 ctl etcd3 get /before
  [ "$(value etcd3 /before)" = yes ]
}

@test 'the small site takes over from the large site' {
  fault partition etcd1
  fault partition etcd2
  run ! ctl etcd3 put /refused yes
  runbook 09-restore --from-survivor --without etcd1,etcd2 --confirm-cluster "$LAB"
  ctl etcd3 put /after yes
}

@test 'the large site comes back, and one choice keeps the writes of the small site' {
  fault heal etcd1
  fault heal etcd2
  eventually 60 ctl etcd1 put /stale yes
  run -1 runbook status
  [[ $output == *'2 different clusters'*'must choose'*'--keep etcd3'* ]]
  runbook 09-restore --from-survivor --keep etcd3 --confirm-cluster "$LAB"
  [ "$(value etcd1 /before) $(value etcd2 /after) $(value etcd1 /stale)" = 'yes yes ' ]
  run -0 runbook status
}

@test 'a running, frozen or stopped survivor is refused next to the large site, and is restored once that site is cut off' {
  local keep=(09-restore --from-survivor --keep etcd3 --without 'etcd1,etcd2' --confirm-cluster "$LAB")
  for member in etcd1 etcd2; do as_root "$member" systemctl stop ssh.socket ssh.service; done
  run -5 runbook "${keep[@]}"
  [[ $output == *'etcd3 can still reach a quorum'* ]]
  ctl etcd3 put /last yes
  on etcd3 systemctl kill -s STOP etcd
  run -5 runbook "${keep[@]}"
  [[ $output == *'etcd still listens on etcd1, etcd2'* ]]
  on etcd3 sh -c 'systemctl kill -s CONT etcd && systemctl stop etcd'
  run -5 runbook 09-restore --from-survivor --without etcd1,etcd2 --confirm-cluster "$LAB"
  [[ $output == *'etcd still listens on etcd1, etcd2'* ]]
  fault partition etcd1
  fault partition etcd2
  runbook "${keep[@]}"
  [ "$(value etcd3 /last)" = yes ]
}
