#!/usr/bin/env bats
# Other units on the members depend on etcd.service. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() { lab_up e2e-dependent-units --lbs 0 && runbook all --yes; }
teardown_file() { lab_down; }

# unit HOST NAME LINE…: writes a unit with these lines. A service only sleeps
unit() {
  {
    printf '%s\n' '[Unit]' "${@:3}"
    [[ $2 != *.service ]] || printf '%s\n' '[Service]' 'ExecStart=/bin/sleep infinity'
  } | on "$1" sh -c 'cat >"/etc/systemd/system/$0" && systemctl daemon-reload' "$2"
}
# neighbour HOST LINE…: also starts it, as api.service
neighbour() { unit "$1" api.service "${@:2}" && on "$1" systemctl start api; }
pid_on() { on "$1" systemctl show -p MainPID --value api; }

@test 'each dependency that stops a unit refuses a restart, until the printed repair' {
  before=$(pids)
  for key in Requires Requisite BindsTo PartOf StopPropagatedFrom; do
    neighbour etcd2 $key=etcd.service After=etcd.service
    run -5 runbook 04-cluster --restart --yes --allow-downtime
    [[ $output == *'also stops api.service (etcd2)'* ]]
  done
  [ "$(pids)" = "$before" ]

  api=$(pid_on etcd2)
  on etcd2 sed -i /^StopPropagatedFrom=/d /etc/systemd/system/api.service
  follow 'ssh .* daemon-reload'
  runbook 04-cluster --restart --yes
  [ "$(pid_on etcd2)" = "$api" ]
}

@test 'a unit behind a target, and a unit with an escaped name, are named' {
  unit etcd2 db.target Requires=etcd.service
  neighbour etcd2 PartOf=db.target
  unit etcd2 'pg@15\x2dmain.service' Requires=etcd.service
  on etcd2 systemctl start db.target 'pg@15\x2dmain.service'
  run -0 runbook status
  [[ $output == *'api.service through db.target (etcd2)'* && $output == *'pg@15\x2dmain.service (etcd2)'* ]]

  # systemd does stop both.
  on etcd2 systemctl stop etcd
  run ! on etcd2 systemctl is-active api 'pg@15\x2dmain.service'
}

@test 'a stopped member starts, and a dead member is replaced' {
  for member in etcd1 etcd3; do neighbour $member Requires=etcd.service; done
  api=$(pid_on etcd1)
  runbook 04-cluster --yes
  all_serve

  on etcd3 sh -c 'printf "[Service]\nRestart=no\n" | install -D /dev/stdin /run/systemd/system/etcd.service.d/dead.conf
    systemctl daemon-reload && systemctl kill -s KILL etcd && rm -r /run/systemd/system/etcd.service.d'
  run -0 runbook 11-members --replace etcd3 --yes --confirm-cluster "$LAB"
  [[ $output == *'also stops api.service (etcd3)'*'Next: '*'api.service (etcd3)'*'Start them again'* ]]
  all_serve
  [ "$(pid_on etcd1)" = "$api" ]
}

@test 'the nightly defragmentation stops no unit, and no member keeps its deleted database' {
  on etcd1 sh -ec 'head -c 750000 /dev/urandom | base64 -w 0 >/root/value
    for key in $(seq 400); do /opt/etcd/bin/etcdctls put /large/$((key % 150)) </root/value; done >/dev/null'
  ctl etcd1 compact --physical --command-timeout=2m "$(ctl etcd1 put /last 1 -w fields | sed -n 's/^"Revision" : //p')"
  ctl etcd1 put /last 2
  for member in etcd1 etcd2; do
    on etcd3 systemd-run --quiet -p Restart=always /opt/etcd/bin/etcdctls --endpoints="https://$(address $member):2379" watch /nothing
  done
  for member in etcd1 etcd2; do eventually 30 on $member sh -c "ss -Htn 'sport = :2379' | grep $(address etcd3)"; done
  # On etcd2, a unit that only wants etcd starts while etcdutl copies the database.
  unit etcd2 api.service Wants=etcd.service
  on etcd2 systemd-run --quiet timeout 300 sh -c \
    'until ls /var/lib/etcd/etcd2.etcd/member/snap/db.tmp* >/dev/null 2>&1; do sleep 0.02; done; systemctl start api'
  api=$(pid_on etcd1)

  run -0 runbook 14-maintenance --yes
  [[ $output == *'etcd1 defragments online'*'also stops api.service (etcd1)'* ]]
  [ "$(pid_on etcd1)" = "$api" ]
  [[ $output == *'Stop, defragment and start etcd2'* ]]
  on etcd2 systemctl is-active api
  run -0 on etcd2 sh -c 'ls -l "/proc/$(systemctl show -p MainPID --value etcd)/fd"'
  [[ $output == *snap/db* && $output != *'snap/db (deleted)'* ]]
}

@test 'a restore and a removal name the units, and are not refused' {
  runbook 08-backup --now
  ctl etcd1 put /later 1
  run -0 runbook 09-restore --snapshot latest --yes --confirm-cluster "$LAB"
  [[ $output == *'also stops api.service (etcd1)'*'Stop all members'*'Next: '*'api.service (etcd1)'*'Start any other unit'* ]]
  run ! on etcd1 systemctl is-active api
  on etcd1 systemctl start api

  run -0 runbook 19-remove --yes --confirm-cluster "$LAB"
  [[ $output == *'also stops api.service (etcd1)'* ]]
}
