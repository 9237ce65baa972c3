#!/usr/bin/env bats
# New certificates and new authorities while clients write, and after the old ones have ended. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load lab.bash
load checks.bash
load cluster.bash
load writer.bash

setup_file() { fresh rotation; }

teardown_file() {
  stop_writing
  lab_down
}

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

serials() { each sh -c 'for pair in server client peer; do openssl x509 -noout -serial -in "/etc/etcd/ssl/$pair/tls.crt"; done'; }

# old_client MEMBER: a read with the certificate and the CA that the tests began with
old_client() { curl -fsS --cacert "$OLD/ca.crt" --cert "$OLD/tls.crt" --key "$OLD/tls.key" "https://$(address "$1"):2379/health"; }

@test "F4: every certificate is renewed at once, and nothing restarts" {
  before=$(serials) running=$(pids)
  start_writing
  runbook 12-rotate-certificates --yes
  nothing_lost
  gap_within 1000
  [ "$(pids)" = "$running" ]
  after=$(serials)
  [ "$(sort <<<"$before"$'\n'"$after" | uniq -d | wc -l)" = 0 ]
  unchanged all
}

@test "F5: new authorities come in while clients write, killed on the way and run again" {
  OLD=$BATS_FILE_TMPDIR/old
  mkdir "$OLD"
  for file in tls.crt tls.key; do on etcd1 cat "/etc/etcd/ssl/client/$file" >"$OLD/$file"; done
  on etcd1 cat /etc/etcd/ssl/client-ca.crt >"$OLD/ca.crt"
  # Handed out like that of a kube-apiserver, so that somebody still needs the old one.
  runbook 16-kubernetes
  start_writing
  begin 12-rotate-certificates --ca --yes
  eventually 60 happened "$CHANGED"
  sometime 15
  kill_run
  run -0 runbook 12-rotate-certificates --yes --wait 2m
  nothing_lost
  gap_within 1000
  [[ $output == *'--finish'*kube-apiserver-etcd-client* ]]
  for member in $MEMBERS; do old_client "$member"; done
  unchanged all
}

@test "F5: the old client CA is given up when its clients are, and then lets nobody in" {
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

@test "F6: after authorities and certificates have ended, one command brings the cluster back" {
  lab_up "$LAB"
  (cd "$ROOT" && node --import tsx test/e2e/ending.ts "$INVENTORY" 200)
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
