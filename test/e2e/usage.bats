#!/usr/bin/env bats
# 14-maintenance --usage shows what fills the database. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-usage --lbs 0
  setting 'config: { quota-backend-bytes: 20000000 }'
  runbook all --yes
}

teardown_file() {
  lab_down
}

revision() { ctl etcd1 get none -w fields | grep '"Revision"'; }

@test 'H5: every key is counted once, whatever its bytes' {
  on etcd1 bash -lc 'for n in $(seq 100); do echo "put /registry/pods/shop/$n SECRET"; done |
    { echo; cat; printf "%s\n" "put \"a\\x00\\xff \\\"/1\" \"\"" "put \"a\\x00\\xff \\\"/2\" \"\"" "" ""; } | etcdctl txn'
  run -0 runbook 14-maintenance --usage
  [[ $output =~ /registry/pods/shop/\ +100\ +3\ kB ]]
  [[ $output =~ a\\x00\\xff\\x20\\x22/\ +2\ +14\ B ]]
}

@test 'H5: a cluster over its quota names the command, which shows the prefix and no value' {
  on etcd1 sh -c 'yes SECRET | head -c 900000 >/tmp/value'
  # The first defragmentations still free enough.
  for round in 1 2 3 4 5; do
    run -1 on etcd1 bash -lc "for n in \$(seq 40); do etcdctl put /registry/events/default/$round-\$n </tmp/value || exit; done"
    run runbook 14-maintenance --yes
    [ "$status" = 0 ] || break
  done
  [[ $output == *'still full'* ]]
  before=$(revision)
  command=$(printed ".*14-maintenance.ts .*--usage")
  run -0 bash -c "$command"
  [[ $output =~ /registry/events/\ +[0-9]+\ +[0-9]+\ MB\ +[0-9]+\ %\ +█ ]]
  [[ $output != *SECRET* && $output != *"$(printf SECRET | base64)"* ]]
  [ "$(revision)" = "$before" ]
}

@test 'H5: it works while a machine is off' {
  fault kill etcd3
  eventually 20 ctl etcd1 get none
  run -0 runbook 14-maintenance --usage
  [[ $output == */registry/events/* ]]
}
