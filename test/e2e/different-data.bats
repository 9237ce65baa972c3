#!/usr/bin/env bats
# Two members are set back, and clients write on. Each side then has acknowledged keys that the other side lacks.
# shellcheck disable=SC2016 # expands on the member

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-different-data --lbs 0
  runbook all --yes
}

teardown_file() {
  lab_down
}

put_keys() { on etcd1 sh -ec 'for n in $(seq "$2"); do /opt/etcd/bin/etcdctls --endpoints https://127.0.0.1:2379 put "$1$n" x; done' - "/$BATS_TEST_NUMBER/$1" "$2" >/dev/null; }
count() { ctl etcd2 get --prefix "/$BATS_TEST_NUMBER/$1" --keys-only | grep -c .; }
start() {
  for member; do on "$member" systemctl start --no-block etcd; done
  eventually 60 ctl "$1" endpoint health
}
stop() { each sh -c 'systemctl kill -s KILL etcd; systemctl stop etcd'; }
in_data() { on "$1" sh -ec "cd /var/lib/etcd/$1.etcd; $2"; }

# Only etcd3, which stays stopped, has 5 early keys. Only etcd1 and etcd2 have 20 late keys, and so the higher revision.
setup() {
  stop
  for member in etcd1 etcd2; do in_data $member 'cp -a member /root/earlier'; done
  start etcd1 etcd2 etcd3
  put_keys early 5
  eventually 30 ctl etcd3 put /synced x
  stop
  for member in etcd1 etcd2; do in_data $member 'rm -r member; mv /root/earlier member'; done
  start etcd1 etcd2
  put_keys late 20
}

has_choice() { runbook status | grep 'You must choose'; }

# choose PATTERN: runs the printed command that ends like this
choose() {
  echo "$output"
  bash -c "$(printed ".*zx .* $1") --confirm-cluster $LAB" </dev/null
  runbook status
}

find_difference() {
  on etcd3 systemctl start --no-block etcd
  eventually 90 has_choice
  run -1 runbook status
  echo "$output"
  [ "$(grep -c '✗' <<<"$output")" = 1 ]
}

@test 'the choice for the minority keeps its keys, although its revision is lower' {
  find_difference
  choose '--keep etcd3'
  # etcd3 has followed the leader beyond the end of its own log, so it has some late keys.
  [ "$(count early)" = 5 ] && [ "$(count late)" -lt 20 ]
}

@test 'the choice for the majority keeps its keys' {
  find_difference
  choose '--replace etcd3'
  [ "$(count early) $(count late)" = '0 20' ]
}

@test 'without quorum, --from-survivor does not take a higher revision as proof' {
  stop
  for member in etcd1 etcd2; do in_data $member 'rm -r member/wal'; done
  run -2 runbook 09-restore --from-survivor --keep etcd9 --confirm-cluster "$LAB"
  run -5 runbook 09-restore --from-survivor --confirm-cluster "$LAB"
  choose '--keep etcd3'
  [ "$(count early) $(count late)" = '5 0' ]
}

@test "after a restore by hand with etcd's defaults, equal IDs do not hide the three clusters" {
  stop
  for member in etcd1 etcd2 etcd3; do
    in_data $member '/opt/etcd/bin/etcdutl snapshot restore member/snap/db --skip-hash-check --data-dir new
      rm -r member; mv new/member .; rmdir new; chown -R etcd: member; systemctl start etcd'
  done
  run -5 runbook all --dry-run
  run -1 runbook status
  [[ $output == *'3 different clusters'* ]]
  choose '--keep etcd3'
  [ "$(count early) $(count late)" = '5 0' ]
}
