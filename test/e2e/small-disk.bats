#!/usr/bin/env bats
# A NOSPACE alarm while the data disks are nearly full.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-small-disk --lbs 0 --disks file
  setting 'config: { quota-backend-bytes: 60000000 }'
  runbook all --yes
}

teardown() { each rm -f /ballast; }
teardown_file() { lab_down; }

# fill BYTES KEY…: writes values of this size to these keys in turn, until the alarm
fill() {
  run ! on etcd1 sh -ec "head -c $1 /dev/zero >/tmp/value
    for n in \$(seq 700); do for key in ${*:2}; do /opt/etcd/bin/etcdctls put \$key </tmp/value >/dev/null; done; done"
  [[ $output == *'database space exceeded'* ]]
}

# leave MEGABYTES: the free space of each member
leave() { each sh -c "rm -f /ballast; fallocate -l \$((\$(df -B 1 --output=avail /var/lib/etcd | tail -n 1) - ${1}000000)) /ballast"; }

has_no_leader() { ctl "$1" endpoint status 2>&1 | grep 'no leader'; }

@test "F9: writes come back on a small disk, after the compaction of an overwritten key" {
  fill 1000000 /same
  leave 130
  run -10 runbook 14-maintenance --dry-run
  runbook 14-maintenance --yes
  ctl etcd2 put /after yes
}

@test "F9: a member that is cut off from the leader stops the compaction, until it is reconnected" {
  run -0 runbook status
  leader=$(awk '$4 == "leader" { print $1 }' <<<"$output")
  follower=$(awk '$4 == "follower" { name = $1 } END { print name }' <<<"$output")
  fill 1000000 /same
  as_root "$follower" ip route add blackhole "$(address "$leader")"
  eventually 30 has_no_leader "$follower"
  run runbook 14-maintenance --yes
  as_root "$follower" ip route del blackhole "$(address "$leader")"
  [[ $status = 5 && $output == *"$follower runs, but is cut off from the leader"*'port 2380'* ]]
  eventually 60 ctl "$follower" get /same --keys-only
  runbook 14-maintenance --yes
  ctl "$follower" put /after yes
}

@test "F9: writes come back next to a frozen leader, once its disk has room" {
  run -0 runbook status
  leader=$(awk '$4 == "leader" { print $1 }' <<<"$output")
  follower=$(awk '$4 == "follower" { name = $1 } END { print name }' <<<"$output")
  fill 1000000 /same
  leave 20
  for member in ${MEMBERS/$leader/}; do on "$member" rm /ballast; done
  on "$leader" systemctl kill -s STOP etcd
  eventually 30 ctl "$follower" get /same --keys-only
  run -5 runbook 14-maintenance --yes
  [[ $output == *"$leader has "*'but a compaction needs'* && $output != *'repair ssh'* ]]
  on "$leader" rm /ballast
  runbook 14-maintenance --yes
  ctl "$follower" put /after yes
  run -1 runbook status
  follow 'ssh .*systemctl restart etcd'
  eventually 60 ctl "$leader" get /after
  runbook 14-maintenance --yes
  ctl "$leader" put /after yes
}

@test "F9: with one member off, the advice keeps a second member running that ssh does not reach" {
  fill 1000000 /same
  fault kill etcd3
  as_root etcd2 systemctl stop ssh.socket ssh.service
  eventually 30 ctl etcd1 get /same --keys-only
  run -5 runbook 14-maintenance --yes --without etcd2,etcd3
  [[ $output == *'repair ssh'*'Keep it running'* && $output != *'switch it off'* ]]
  as_root etcd2 systemctl start ssh.service
  runbook 14-maintenance --yes --without etcd2,etcd3
  ctl etcd1 put /after yes
  fault start etcd3
  eventually 60 ctl etcd3 get /after
  runbook 14-maintenance --yes
}

@test "F9: a compaction that would fill the disks is refused, and works with the space that it names" {
  # shellcheck disable=SC2016 # expands over there
  fill 100000 '/new/$n' /old
  before=$(pids)
  leave 20
  run -5 runbook 14-maintenance --dry-run
  run -5 runbook 14-maintenance --yes
  needed=$(sed -n 's/.*free on \/, but a compaction needs \([0-9]*\) MB.*/\1/p' <<<"$output" | sort -n | tail -n 1)
  leave $((needed + 2))
  runbook 14-maintenance --yes
  ctl etcd2 put /after yes
  [ "$(pids)" = "$before" ]
}

@test "F9: a higher quota ends the alarm without room for a copy" {
  # shellcheck disable=SC2016 # expands over there
  fill 1000000 '/live/$n'
  leave 90
  run -5 runbook 14-maintenance --yes
  setting 'config: { quota-backend-bytes: 120000000 }'
  run -1 runbook 04-cluster --yes
  [[ $output == *'14-maintenance.ts'* ]]
  runbook 14-maintenance --yes
  ctl etcd2 put /after yes
}
