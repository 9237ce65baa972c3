#!/usr/bin/env bats
# Snapshots of a newer etcd, and restores that etcd refuses. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-restore-version --lbs 0 --etcd 3.5.16
  runbook all --yes
  ctl etcd1 put /from snapshot
  runbook 08-backup --now
  export SNAPSHOT=$BATS_FILE_TMPDIR/newer.db
  cp "$(printf '%s\n' "$ROOT/test/lab/backups/$LAB"/*.db | tail -n 1)" "$SNAPSHOT"
  rm -rf "$ROOT/test/lab/backups/$LAB"
  lab_up e2e-restore-version --lbs 0 --etcd 3.4.23
  runbook all --yes
  ctl etcd1 put /from previous
}

teardown_file() {
  lab_down
  rm -rf "$ROOT/test/lab/backups/e2e-restore-version"
}

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

restore() { runbook 09-restore --snapshot "$SNAPSHOT" --foreign --confirm-cluster "$LAB" "$@"; }
value() { ctl etcd1 get --print-value-only /from; }

# break_restored HOST…: prepares a restore, declines its question, and makes the restored database unreadable for etcd.
break_restored() {
  run -130 script -qec "'$ROOT/bin/zx' '$ROOT/runbooks/09-restore.ts' --hosts '$INVENTORY' --snapshot '$SNAPSHOT' --foreign" /dev/null <<<no
  for host in "$@"; do on "$host" chmod 000 "/var/lib/etcd/$host.etcd.restore/data/member/snap/db"; done
}

@test "a snapshot of a newer etcd is refused, even without a manifest and with its version in the inventory" {
  wanted 3.5.16
  before=$(pids)
  run -5 restore
  [[ $output == *'saved by etcd 3.5, but'*'3.4.23'*'zx runbooks/10-upgrade.ts'* ]]
  [ "$(pids)" = "$before" ]
  runbook 10-upgrade --yes
  run -10 restore --dry-run
}

@test "a restore that etcd refuses is given up, also after a kill, and the previous data serves again" {
  break_restored etcd2 etcd3 etcd1
  run -1 restore
  [[ $output == *'zx runbooks/09-restore.ts '*'--give-up'* ]]
  stage=$(kill_at Stop Record Keep | tail -n 1)
  echo "killed at $stage"
  begin 09-restore --give-up --yes
  eventually 60 happened "\"phase\":\"begin\".*\"step\":\"$stage "
  kill_run
  runbook 09-restore --give-up --yes --wait 2m
  all_serve
  [ "$(value)" = previous ]
  each sh -c 'ls -d /var/lib/etcd/*.given-up-*/member'
  unchanged 09-restore --give-up
  unchanged all
}

@test "a restore that has acknowledged a write cannot be given up, and finishes with that write" {
  break_restored etcd3
  run -1 restore
  [ "$(value)" = snapshot ]
  ctl etcd1 put /from client
  each systemctl stop etcd
  run -5 runbook 09-restore --give-up --yes
  [[ $output == *'may have acknowledged writes'* ]]
  on etcd3 chmod 600 /var/lib/etcd/etcd3.etcd/member/snap/db
  runbook 09-restore
  all_serve
  [ "$(value)" = client ]
}

@test "after the loss of all data, an old inventory needs only the edit and the advised restore" {
  lab_up e2e-restore-version --lbs 0 --etcd 3.4.23
  runbook all --yes
  each sh -c 'systemctl stop etcd && rm -rf /var/lib/etcd/*.etcd'
  run -5 restore --set-up
  [[ $output == *'set etcd.version to 3.5.'* && $output != *01-install.ts* ]]
  wanted 3.5.16
  bash -ec "$(printed '.*09-restore.ts .*--set-up') --confirm-cluster $LAB" </dev/null
  all_serve
  [ "$(value)" = snapshot ]
}
