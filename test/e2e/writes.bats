#!/usr/bin/env bats
# Clusters that look healthy but refuse writes, or would refuse them after a restart.
# bats file_tags=thorough

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-writes --disks file --lbs 0
  runbook all --yes
}
teardown_file() { lab_down; }

teardown() {
  thaw
  alter
}

# freeze HOST: blocks all writes to the host's own loop file system.
freeze() {
  FROZEN=$(findmnt -rn -o TARGET,SOURCE | grep "/$LAB/hosts/$1/disk /dev/loop" | cut -d ' ' -f 1)
  fsfreeze --freeze "${FROZEN:?}"
}

thaw() {
  [ -z "${FROZEN-}" ] || fsfreeze --unfreeze "$FROZEN"
  FROZEN=
}

has_corrupt_alarm() { ctl etcd1 alarm list | grep CORRUPT; }

@test "a member with a hung disk does not count as serving, and no member is restarted" {
  before=$(pids)
  setting 'config: { snapshot-count: 20000 }'
  follower=$(runbook status | awk '$4 == "follower" { name = $1 } END { print name }')
  freeze "$follower"
  run -1 runbook status
  [[ $output == *"$follower answers, but cannot commit writes"*'2 of 3 members serve'* ]]
  run -5 runbook 04-cluster --yes
  [[ $output == *"$follower cannot commit writes"* ]]
  thaw
  [ "$(pids)" = "$before" ]
  eventually 30 runbook status
}

@test "followers that cannot reach each other tolerate no failure, and their leader is not restarted" {
  run -0 runbook status
  leader=$(awk '$4 == "leader" { print $1 }' <<<"$output")
  read -r a b < <(awk '$4 == "follower" { print $1 }' <<<"$output" | xargs)
  before=$(pids)
  as_root "$a" ip route add blackhole "$(address "$b")"
  run -1 runbook status
  [[ $output == *"$a is not connected to $b"*'One failure may stop writes'* ]]
  setting 'config: { snapshot-count: 20000 }'
  run -5 runbook 04-cluster --yes --limit "$leader"
  [[ $output == *"$a and $b cannot connect to each other"* ]]
  run -0 runbook 08-backup --now
  [[ $output == *"$a is not connected to $b"* ]]
  as_root "$a" ip route del blackhole "$(address "$b")"
  [ "$(pids)" = "$before" ]
  eventually 30 runbook status
}

@test "a member that only ssh cannot reach still counts as serving" {
  as_root etcd2 systemctl stop ssh
  run runbook status
  as_root etcd2 systemctl start ssh
  [[ $output == *'Its etcd still serves'*'3 of 3 members serve'* ]]
}

@test "all.ts fails on a cluster without quorum" {
  for member in etcd1 etcd2; do fault partition $member --peers; done
  run runbook all --yes
  for member in etcd1 etcd2; do fault heal $member; done
  eventually 60 all_serve
  [ "$status" = 1 ]
  [[ $output == *'Cannot write to cluster'* ]]
}

@test "a CORRUPT alarm stops restarts, and the advice of status clears it" {
  check='experimental-corrupt-check-time: 5000000000'
  setting "config: { $check }"
  ctl etcd1 put /canary original-value
  runbook 04-cluster --yes
  on etcd3 sh -c 'systemctl stop etcd &&
    LC_ALL=C sed -i s/original-value/modified-value/g /var/lib/etcd/etcd3.etcd/member/snap/db && systemctl start etcd'
  eventually 60 has_corrupt_alarm
  run -1 runbook all --yes
  [[ $output == *'refuses writes'*CORRUPT* ]]

  before=$(pids)
  alter
  run -5 runbook 04-cluster --yes
  [[ $output == *'the cluster has a CORRUPT alarm'* ]]
  [ "$(pids)" = "$before" ]

  run -1 runbook status
  [[ $output == *'Alarm CORRUPT'*'To keep the data of etcd1, etcd2,'*'--replace etcd3'*'alarm disarm'*'CORRUPT stops writes'* ]]
  runbook 11-members --replace etcd3 --confirm-cluster "$LAB"
  etcdctls etcd1 alarm disarm
  [ "$(ctl etcd3 get /canary --print-value-only)" = original-value ]
  ctl etcd3 put /canary again
}

@test "all.ts fails on a full cluster, and refuses a quota below the database size" {
  setting 'config: { quota-backend-bytes: 16777216 }'
  runbook 04-cluster --yes
  on etcd1 sh -c "head -c 900000 /dev/zero | tr '\\0' x >/tmp/value
    while /opt/etcd/bin/etcdctls put /filler </tmp/value; do :; done"
  run -1 runbook all --yes
  [[ $output == *'refuses writes'*NOSPACE*14-maintenance.ts* ]]

  before=$(pids)
  setting 'config: { quota-backend-bytes: 8000000 }'
  for flag in --dry-run --yes; do
    run -5 runbook all $flag
    [[ $output == *'too small for the database'*'set quota-backend-bytes: 16777216'* ]]
  done
  [ "$(pids)" = "$before" ]

  setting 'config: { quota-backend-bytes: 16777216 }'
  runbook 14-maintenance --yes
  unchanged all
}

@test "G10: a compaction and a new member are refused without room, and the advice works" {
  # More than one log file, of which 28 MB stay in the database.
  setting 'config: { quota-backend-bytes: 100000000 }'
  runbook 04-cluster --yes
  # shellcheck disable=SC2016 # expands over there
  on etcd1 sh -c 'for key in $(seq 19); do yes | head -c 1400000 | /opt/etcd/bin/etcdctls put /live/$key; done
    while yes | head -c 1400000 | /opt/etcd/bin/etcdctls put /filler; do :; done'
  # shellcheck disable=SC2016 # expands over there
  on etcd2 sh -c 'fallocate -l $(($(df --output=avail -B1 /var | tail -n 1) - 15000000)) /var/filler'
  run -5 runbook 14-maintenance --yes
  [[ $output =~ 'a compaction needs '.*'free more than '([0-9]+)' MB'.*'under backup' ]]
  on etcd2 sh -c "truncate -s -$((BASH_REMATCH[1] + 2))MB /var/filler && sync -f /var"
  runbook 14-maintenance --yes

  on etcd2 sh -c 'systemctl stop etcd && rm -r /var/filler /var/lib/etcd/etcd2.etcd'
  eventually 30 ctl etcd1 put /capacity before
  run -5 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output =~ 'replays all earlier writes'.*('quota-backend-bytes: '[0-9]+) ]]
  setting "config: { ${BASH_REMATCH[1]} }"
  runbook 11-members --yes --confirm-cluster "$LAB"
  ctl etcd2 put /capacity after
}
