#!/usr/bin/env bats
# Rotation of certificates and CAs, under load and after expiry. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/writer.bash

setup_file() { fresh rotation; }

teardown_file() {
  stop_writing
  lab_down
}

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

serials() { each sh -c 'for pair in server client peer; do openssl x509 -noout -serial -in "/etc/etcd/ssl/$pair/tls.crt"; done'; }

# old_client MEMBER: reads with the original certificate and CA
old_client() { curl -fsS --cacert "$OLD/ca.crt" --cert "$OLD/tls.crt" --key "$OLD/tls.key" "https://$(address "$1"):2379/health"; }

keep_admin() { on etcd1 cat /etc/etcd/ssl/client/tls.{crt,key} >"$BATS_TEST_TMPDIR/admin"; }
old_admin() { curl -fsSk --cert "$BATS_TEST_TMPDIR/admin" "https://$(address "$1"):2379/health"; }

@test "F4: all certificates are renewed without a restart, and the old certificates are revoked" {
  before=$(serials) running=$(pids)
  keep_admin
  old_admin etcd2
  start_writing
  runbook 12-rotate-certificates --yes
  nothing_lost
  gap_within 1000
  [ "$(pids)" = "$running" ]
  after=$(serials)
  [ "$(sort <<<"$before"$'\n'"$after" | uniq -d | wc -l)" = 0 ]
  for host in $MEMBERS lb1; do run ! old_admin "$host"; done
  runbook status
  unchanged all
}

@test "F5: a CA rotation under load resumes after a kill" {
  OLD=$BATS_FILE_TMPDIR/old
  mkdir "$OLD"
  keep_admin
  on etcd1 cat /etc/etcd/ssl/client-ca.crt >"$OLD/ca.crt"
  # An issued client certificate keeps the old CA in use.
  kubernetes_client kube-apiserver-etcd-client
  runbook 13-client-access
  for type in crt key; do cp "$ROOT/test/lab/pki/$LAB/access/kube-apiserver-etcd-client/kube-apiserver-etcd-client.$type" "$OLD/tls.$type"; done
  start_writing
  begin 12-rotate-certificates --ca --yes
  eventually 60 happened "$CHANGED"
  sometime 15
  kill_run
  run -0 runbook 12-rotate-certificates --yes --wait 2m
  nothing_lost
  gap_within 1000
  [[ $output == *'--finish'*kube-apiserver-etcd-client* ]]
  for member in $MEMBERS; do
    old_client "$member"
    run ! old_admin "$member"
  done
  unchanged all
}

@test "F5: the old client CA is removed after confirmation, and its certificates are rejected" {
  OLD=$BATS_FILE_TMPDIR/old
  start_writing
  run -0 runbook 12-rotate-certificates --finish --clients-updated --yes
  nothing_lost
  gap_within 1000
  for member in $MEMBERS; do
    run ! old_client "$member"
    run ! curl -fsSk --cert "$OLD/tls.crt" --key "$OLD/tls.key" "https://$(address "$member"):2379/health"
  done
  all_serve
  unchanged all
}

@test "F6: one command recovers the cluster after its CAs and certificates have expired" {
  lab_up "$LAB"
  (cd "$ROOT" && node test/e2e/pki/expiring-certificates.ts "$INVENTORY" 200)
  ends=$((SECONDS + 205))
  run runbook all --yes
  etcdctls etcd1 put /before yes
  while [ $SECONDS -lt $ends ]; do sleep 1; done
  run ! etcdctls etcd1 put /ended yes
  run runbook status
  [[ $output == *'zx runbooks/12-rotate-certificates.ts'* ]]
  run -0 runbook 12-rotate-certificates --yes
  [ "$(etcdctls etcd1 get /before --print-value-only)" = yes ]
  [ "$(etcdctls etcd2 --endpoints="https://$(address lb1):2379" put /after yes)" = OK ]
  unchanged all
}
