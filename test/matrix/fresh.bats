#!/usr/bin/env bats
# Sets up, changes and backs up a cluster.

bats_require_minimum_version 1.5.0
load cell.bash

setup_file() { cell_up fresh; }
teardown_file() { lab_down; }

@test "chain: all.ts creates a healthy cluster behind the load balancer" {
  runbook all --yes
  all_run_it
  [ "$(etcdctls etcd1 --endpoints=https://lb1:2379 put /chain yes)" = OK ]
  load_balancer_has_no_access
  runbook status
}

@test "rerun: nothing changes, and nothing restarts" {
  before=$(pids)
  unchanged all
  [ "$(pids)" = "$before" ]
}

@test "settings: a change reaches all members, and a bad value is rolled back" {
  setting 'config: { snapshot-count: 20000 }'
  runbook 04-cluster --yes
  each grep 'snapshot-count: 20000' /etc/etcd/etcd.yaml
  setting 'config: { cipher-suites: [TLS_OF_TOMORROW] }'
  run -1 runbook 04-cluster --yes
  [[ $output == *TLS_OF_TOMORROW* ]]
  alter
  runbook 04-cluster --yes
  all_run_it
  settled
  unchanged all
}

@test "styles: the cluster switches to variables, then to flags" {
  for style in env flags; do
    setting "style: $style"
    runbook all --yes
    all_run_it
    unchanged all
  done
  each sh -c '! test -e /etc/etcd/etcd.yaml && grep -e --name= /etc/systemd/system/etcd.service'
}

@test "backup: scheduled and manual backups are test-restored" {
  on etcd2 systemctl start etcd-backup.service
  [[ $(on etcd2 sh -c 'cat /var/backups/etcd/*/*-etcd2-*.json') == *'"member":"etcd2"'*'"restored":true'* ]]
  run -0 runbook 08-backup --now
  snapshot=$(grep -oE '/[^ ]+\.db$' <<<"$output")
  grep -q '"restored":true' "${snapshot%.db}.json"
}

@test "revocation: every member refuses a revoked certificate" {
  local pki=$ROOT/test/lab/pki/$LAB old=$BATS_TEST_TMPDIR/old new=$BATS_TEST_TMPDIR/new member
  connects() { curl -fsSk --cert "$1" "https://$(address "$2"):2379/version"; } # CERTIFICATE MEMBER
  echo '    access: { app: /app/ }' >>"$INVENTORY"
  runbook 13-client-access --yes
  cat "$pki"/access/app/app.{crt,key} >"$old"
  connects "$old" etcd1
  mkdir -p "$pki/revoked" && cp "$pki/access/app/app.crt" "$pki/revoked/"
  runbook 13-client-access --yes
  cat "$pki"/access/app/app.{crt,key} >"$new"
  for member in $MEMBERS; do
    run ! connects "$old" "$member"
    connects "$new" "$member"
  done
}
