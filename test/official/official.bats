#!/usr/bin/env bats
# The quick start with the default version and its built-in checksum. official.ts sets ETCD_RUNBOOKS_ETCD and STAND_IN.

bats_require_minimum_version 1.5.0
load ../e2e/cluster/lab.bash
load ../e2e/cluster/checks.bash
load ../e2e/cluster/cluster.bash

setup_file() {
  lab_up official
  # Removes the section etcd, which has only these two keys. A stand-in needs them.
  [ -n "$STAND_IN" ] || alter '/^    etcd:$/d; /^      version:/d; /^      sha256:/d'
}

teardown_file() { lab_down; }

@test "all.ts creates a healthy cluster with this version, and a rerun changes nothing" {
  [ -n "$STAND_IN" ] || run -1 grep -E 'version|sha256' "$INVENTORY"
  runbook all --yes
  all_serve
  [ "$(running)" = "etcd Version: $ETCD_RUNBOOKS_ETCD" ]
  load_balancer_has_no_access
  runbook status
  unchanged all
}

@test "a restore brings back a key that was deleted after the backup" {
  etcdctls etcd1 --endpoints=https://lb1:2379 put /key precious
  run -0 runbook 08-backup --now
  snapshot=$(grep -oE '/[^ ]+\.db$' <<<"$output")
  [ "$(ctl etcd1 del /key)" = 1 ]

  runbook 09-restore --snapshot "$snapshot" --confirm-cluster "$LAB"
  for member in $MEMBERS; do
    [ "$(ctl "$member" get --print-value-only /key)" = precious ]
  done
  runbook status
}
