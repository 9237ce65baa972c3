#!/usr/bin/env bats
# A NOSPACE alarm while the data disk of a follower has room for little more than the live data.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-small-disk --lbs 0 --disks file
  setting 'config: { quota-backend-bytes: 40000000 }'
  runbook all --yes
}

teardown() { on etcd2 rm -f /ballast; }
teardown_file() { lab_down; }

# fill KEY: writes 1 MB to this key until the alarm. Then etcd2 has 20 MB left
fill() {
  run ! on etcd1 sh -ec "for n in \$(seq 60); do head -c 1000000 /dev/zero | /opt/etcd/bin/etcdctls put $1; done"
  [[ $output == *'database space exceeded'* ]]
  # shellcheck disable=SC2016 # expands over there
  on etcd2 sh -c 'fallocate -l $(($(df -B 1 --output=avail /var/lib/etcd | tail -n 1) - 20000000)) /ballast'
}

@test "F9: writes come back after the compaction of an overwritten key" {
  fill /same
  run -10 runbook 14-maintenance --dry-run
  runbook 14-maintenance --yes
  ctl etcd2 put /after yes
}

@test "F9: live data without room for a copy is refused, and a higher quota ends the alarm" {
  # shellcheck disable=SC2016 # expands over there
  fill '/live/$n'
  run -5 runbook 14-maintenance --yes
  [[ $output == *'etcd2 has '*' free on /, but a defragmentation needs'* ]]
  setting 'config: { quota-backend-bytes: 90000000 }'
  run -1 runbook 04-cluster --yes
  [[ $output == *'14-maintenance.ts'* ]]
  runbook 14-maintenance --yes
  ctl etcd2 put /after yes
}
