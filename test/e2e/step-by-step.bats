#!/usr/bin/env bats
# Runs the numbered runbooks in their order on empty hosts, by following each `Next:` line.

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load network/open-ports.bash

setup_file() {
  lab_up e2e-step-by-step
}

teardown_file() {
  lab_down
}

@test '01 to 08 without options never open a plaintext port, and end in the cluster of all.ts' {
  start_watch
  book=01-install books=''
  while [ "$book" != status ]; do
    run -0 runbook "$book"
    [ "$book" != 04-cluster ] || [[ $output == *'no certificates yet, so 05-pki runs first'*'Back up '*'Start etcd'* ]]
    books="$books ${book%%-*}"
    book=$(sed -n 's,^Next: .*zx .*runbooks/\([a-z0-9-]*\)\.ts.*,\1,p' <<<"$output")
  done
  stop_watch
  [ "$books" = ' 01 02 03 04 05 06 07 08' ]
  run ! answered_in_plain
  unchanged all
  runbook status
}
