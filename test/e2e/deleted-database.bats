#!/usr/bin/env bats
# Every member runs with a deleted database. The command that status prints must keep every acknowledged write.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-deleted-database --lbs 0
  runbook all --yes
}
teardown_file() { lab_down; }

keys() { ctl "$1" get --prefix /kept/; }

# recovers SCRIPT: runs the script in the directory with the data of each member, and follows status
recovers() {
  local before member
  ctl etcd1 put "/kept/$BATS_TEST_NUMBER/before" value
  each sh -ec "cd /var/lib/etcd; $1"
  ctl etcd1 put "/kept/$BATS_TEST_NUMBER/after" value
  before=$(keys etcd1)

  run -1 runbook status
  bash -c "$(printed '[^ ]*zx .*(08-backup|09-restore)' | head -n 1) --confirm-cluster $LAB" </dev/null
  for member in $MEMBERS; do [ "$(keys "$member")" = "$before" ]; done
  runbook status
}

@test 'status recovers deleted databases' {
  recovers 'rm ./*.etcd/member/snap/db'
}

@test 'status recovers deleted data directories' {
  recovers 'rm -r ./*.etcd'
}

@test 'status recovers deleted databases if older copies have their names' {
  recovers 'cd ./*.etcd/member/snap; cp -a db older; mv older db'
}
