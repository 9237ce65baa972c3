#!/usr/bin/env bats
# A snapshot is the only rollback from etcd 3.5 to 3.4.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-upbackup --lbs 0 --etcd 3.4.23
  runbook all --yes
}

teardown_file() { lab_down; }

@test "an upgrade takes a new snapshot on the old version, and the next backup keeps it" {
  ctl etcd1 put /before yes
  wanted 3.5.16
  runbook 10-upgrade --yes
  each systemctl start etcd-backup
  run -0 each sh -c 'cat /var/backups/etcd/*/*.json'
  [[ $output == *'"keys":1,"manual":true,"authentication":true,"version":"3.4.23"'* ]]
  unchanged 10-upgrade
}
