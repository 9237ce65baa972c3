#!/usr/bin/env bats
# Machines that were off during a restore, and those that never come back. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-lost --lbs 0
  runbook all --yes
  ctl etcd1 put /then yes
  runbook 08-backup --now
  export SNAPSHOT
  SNAPSHOT=$(ls "$ROOT"/test/lab/backups/e2e-lost/*.db | tail -n 1)
}

teardown_file() {
  lab_down
  rm -rf "$ROOT/test/lab/backups/e2e-lost"
}

setup() {
  RUN=''
}

teardown() {
  [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :
}

restore() { runbook 09-restore --confirm-cluster e2e-lost "$@"; }
value() { ctl "$1" get --print-value-only "$2"; } # HOST KEY
voters() { ctl etcd1 member list | grep -c ', started, .*, false$'; }

@test "E4: a restore skips an unreachable machine only if --without names it" {
  ctl etcd1 put /since yes
  run -5 restore --snapshot "$SNAPSHOT" --without etcd2
  [[ $output == *'etcd2 is reachable'* ]]
  fault kill etcd3
  run -3 restore --snapshot "$SNAPSHOT"
  [[ $output == *'--without etcd3'* ]]
  run -2 restore --snapshot "$SNAPSHOT" --without etcd2,etcd3
  [[ $output == *'no majority'* ]]
  [ "$(value etcd1 /since)" = yes ]
  run -0 restore --snapshot "$SNAPSHOT" --without etcd3
  for member in etcd1 etcd2; do
    [ "$(value "$member" /then)$(value "$member" /since)" = yes ]
  done
  [ "$(voters)" = 2 ]
}

@test "E4: the skipped member cannot rejoin with its old data" {
  fault start etcd3
  eventually 30 on etcd3 true
  run ! ctl etcd3 put /stray yes
  run -5 runbook 04-cluster --yes
  [[ $output == *'etcd3'*"zx runbooks/11-members.ts --hosts $INVENTORY"* ]]
  run -1 runbook status
  [[ $output == *"zx runbooks/11-members.ts --hosts $INVENTORY"* ]]
  [ "$(voters)" = 2 ]
}

@test "E4: 11 adds the skipped member again, resumes after a kill, and keeps the old data" {
  mapfile -t stages < <(kill_at 'Stop etcd on etcd3' 'Add etcd3' 'Start etcd3')
  for stage in "${stages[@]}"; do
    echo "killed at $stage"
    begin 11-members --yes --confirm-cluster "$LAB" --wait 2m
    eventually 60 happened "\"phase\":\"begin\".*\"step\":\"$stage"
    kill_run
  done
  run -0 runbook 11-members --yes --confirm-cluster "$LAB" --wait 2m
  all_serve
  [ "$(voters)" = 3 ]
  [ "$(value etcd3 /then)" = yes ]
  on etcd3 sh -c 'test -e /var/lib/etcd/etcd3.etcd.before-*/member && systemctl is-enabled etcd'
  unchanged all
  unchanged 11-members
}

@test "E4: --from-survivor is refused while a majority serves or could serve" {
  run -5 restore --from-survivor
  [[ $output == *'The cluster still has quorum'* ]]
  ctl etcd2 put /last yes
  fault kill etcd3
  on etcd2 systemctl stop etcd
  eventually 20 eval '! ctl etcd1 endpoint health'
  run -5 restore --from-survivor --without etcd3
  [[ $output == *'etcd1, etcd2 still have their data'*'zx runbooks/04-cluster.ts'* ]]
}

@test "E4: after quorum loss, the survivor becomes a single-member cluster, and the other members join" {
  on etcd2 rm -rf /var/lib/etcd/etcd2.etcd
  fault kill etcd2
  run -3 restore --from-survivor
  [[ $output == *'--without etcd2,etcd3'* ]]
  run -2 runbook 09-restore --from-survivor --without etcd2,etcd3 --yes
  run -0 restore --from-survivor --without etcd2,etcd3
  [ "$(value etcd1 /last)$(value etcd1 /then)" = yesyes ]
  [ "$(voters)" = 1 ]

  # A new disk in one machine, a stale one in the other.
  for member in etcd2 etcd3; do
    fault start "$member"
    eventually 30 on "$member" true
    run -0 runbook 11-members --limit "$member" --yes --confirm-cluster "$LAB"
    [ "$(value "$member" /last)" = yes ]
  done
  all_serve
  [ "$(voters)" = 3 ]
  unchanged all
}

@test 'a cluster with plain http comes back with plain http after the loss of all hosts' {
  lab_up e2e-lost --members 1 --lbs 0
  forget_cluster
  for name in 01-install 02-unit 03-datadir; do runbook $name; done
  runbook 04-cluster --plaintext --yes
  plain() { on etcd1 /opt/etcd/bin/etcdctl --endpoints="http://$(address etcd1):2379" "$@"; }
  lose_host() {
    on etcd1 sh -c 'systemctl disable --now etcd-backup.timer etcd
      rm -rf /etc/etcd /opt/etcd /var/lib/etcd* /var/backups/etcd /etc/systemd/system/etcd*; systemctl daemon-reload'
  }
  plain put /plain yes
  runbook 08-backup --now

  lose_host
  run ! runbook status
  run -0 bash -ec "$(printed '.*09-restore.ts .*--set-up') --confirm-cluster $LAB" </dev/null
  [[ $output == *'Clients will get only plain http'* ]]
  [ "$(plain get /plain --print-value-only)" = yes ]
  [ ! -e "$ROOT/test/lab/pki/$LAB/client-ca.key" ]
  runbook 08-backup

  # A file from another tool has no manifest.
  lose_host
  mv "$ROOT/test/lab/backups/$LAB"/*.db "$BATS_TEST_TMPDIR/other.db"
  restore --snapshot "$BATS_TEST_TMPDIR/other.db" --foreign --set-up --plaintext
  [ "$(plain get /plain --print-value-only)" = yes ]
}
