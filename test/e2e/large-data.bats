#!/usr/bin/env bats
# A database above 100 MB, which status does not hash.
# shellcheck disable=SC2016 # expands on the member

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-large-data
  runbook all --yes
  on etcd1 sh -ec 'for n in $(seq 110); do head -c 1000000 /dev/zero | /opt/etcd/bin/etcdctls put "/large/$n"; done' >/dev/null
}

teardown_file() {
  lab_down
}

@test "status warns that the data was not compared, until maintenance has compared it" {
  run -0 runbook status
  [[ $output == *'was not compared'* ]]
  run -0 runbook 14-maintenance --yes
  run -0 runbook status
  [[ $output != *'was not compared'* ]]
  run -0 runbook 14-maintenance --dry-run
}

@test "a cluster without writes since its compaction is compared after a restart" {
  ctl etcd1 compact "$(ctl etcd1 get x -w json | jq .header.revision)" --physical --command-timeout=2m
  on etcd2 systemctl restart etcd
  eventually 30 all_serve
  run -0 runbook status
  [[ $output == *'was not compared'* ]]
  run -0 runbook 14-maintenance --yes
  run -0 runbook status
  [[ $output != *'was not compared'* ]]
}
