#!/usr/bin/env bats
# Bootstraps a member with flags. Then checks that etcd reads the same random settings in all three styles.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-effective --members 1 --lbs 0
}

teardown_file() {
  lab_down
}

@test 'B1: a cluster bootstraps with flags, and 04 writes the unit instead of 02' {
  setting 'style: flags'
  runbook 01-install
  run -0 runbook 02-unit
  [[ $output == *'the flags depend on the certificates, so 04-cluster writes the unit'* ]]
  run ! on etcd1 test -e /etc/systemd/system/etcd.service
  runbook 03-datadir
  run -10 runbook 04-cluster --dry-run
  [[ $output == *'no certificates yet, so 05-pki runs first'* ]]
  runbook all --yes
  on etcd1 systemctl is-enabled etcd
  on etcd1 grep -x -- '  --name=etcd1 \\' /etc/systemd/system/etcd.service
  run ! on etcd1 find /etc/etcd/etcd.yaml /etc/default/etcd
  [ "$(on etcd1 /opt/etcd/bin/etcdctls put flags yes)" = OK ]
  unchanged all
  unchanged 02-unit
}

@test 'B1: with flags, a member keeps its identity after a power cut' {
  fault restart etcd1
  eventually 60 on etcd1 sh -c '[ "$(/opt/etcd/bin/etcdctls get flags --print-value-only)" = yes ]'
  unchanged all
}

# Safe only in a lab: the next tests start etcd with empty data.
empty_again() { on etcd1 sh -c 'systemctl stop etcd && rm -rf /var/lib/etcd/etcd1.etcd/member'; }

# the_same VERSION RUNS: compares the styles, and prints the seed after a failure
the_same() {
  node "$ROOT/test/e2e/config/effective-settings.ts" --hosts "$INVENTORY" --ssh "$LAB_KEYS/config" --etcd "$1" --runs "$2"
}

@test 'the newest etcd reports the same configuration from a file, from variables and from flags' {
  empty_again
  the_same "$(sed -n 's/^ *version: //p' "$INVENTORY")" 5
}

@test 'etcd 3.5.16 reports the same configuration in all styles' {
  the_same 3.5.16 3
}

@test 'etcd 3.4.23 reports the same configuration in all styles' {
  the_same 3.4.23 3
}
