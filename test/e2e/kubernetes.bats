#!/usr/bin/env bats
# Uses the files and flags from 16 with etcdctl, directly and through the load balancer.

bats_require_minimum_version 1.5.0
load lab.bash
load checks.bash
load cluster.bash

setup_file() { cluster_up; }

teardown_file() {
  lab_down
}

# printed HEADING: prints that section of the last run's output
printed() {
  jq -r --arg heading "$1" 'select(.event == "table" and .columns[0] == $heading) | .rows[] | @tsv' \
    "$BATS_FILE_TMPDIR/printed"
}

# flag NAME: its value among kube-apiserver's flags
flag() { printed "${2-KUBE-APISERVER}" | sed -n "s/^--$1=//p"; }

serial() { openssl x509 -noout -serial -in "$(printed 'OTHER CLIENTS' | sed -n 's/^--cert=//p')"; }

# apiserver ENDPOINTS WORDS…: etcdctl on a node that has only what was copied to it, at the paths of the flags
apiserver() {
  on lb1 /root/etcdctl --endpoints="$1" --cacert="$(flag etcd-cafile)" --cert="$(flag etcd-certfile)" \
    --key="$(flag etcd-keyfile)" "${@:2}"
}

# works ENDPOINTS KEY: sends the kinds of requests that kube-apiserver sends
works() {
  local created=$'mod("'$2$'") = "0"\n\nput '$2$' one\n\nget '$2$'\n\n' lease
  apiserver "$1" watch "$2" >"$BATS_TEST_TMPDIR/watched" 3>&- &
  local watcher=$!
  sleep 2
  # A create is a transaction that succeeds only once.
  [[ $(apiserver "$1" txn <<<"$created") == SUCCESS* ]]
  [[ $(apiserver "$1" txn <<<"$created") == FAILURE*one* ]]
  apiserver "$1" put "$2" two
  lease=$(apiserver "$1" lease grant 600 | cut -d ' ' -f 2)
  apiserver "$1" put "$2/event" leased --lease "$lease"
  apiserver "$1" lease revoke "$lease"
  [ -z "$(apiserver "$1" get "$2/event")" ]
  [ "$(apiserver "$1" get "$2" --print-value-only)" = two ]
  eventually 10 grep -qx two "$BATS_TEST_TMPDIR/watched"
  kill $watcher
  [ "$(grep -cx -e PUT "$BATS_TEST_TMPDIR/watched")" = 2 ]
}

# compacts ENDPOINTS KEY: older revisions are gone after it
compacts() {
  apiserver "$1" compact "$(apiserver "$1" get "$2" -w json | jq .header.revision)"
  run ! apiserver "$1" get "$2" --rev=1
  [[ $output == *compacted* ]]
}

@test "C5: without a client CA, 16 is refused before any host is contacted" {
  sed 's,keys/,/none/,' "$INVENTORY" >"$BATS_TEST_TMPDIR/hosts.yaml"
  INVENTORY=$BATS_TEST_TMPDIR/hosts.yaml run -2 runbook 16-kubernetes
  [[ $output == *'has no client CA'*'05-pki.ts'* ]]
}

@test "C5: the certificate is stored privately next to the inventory, and a rerun changes nothing" {
  run -10 runbook 16-kubernetes --dry-run
  [ ! -e "$ROOT/test/lab/pki/$LAB/kubernetes" ]
  runbook 16-kubernetes --json >"$BATS_FILE_TMPDIR/printed"
  [ "$(cd "$ROOT/test/lab/pki/$LAB/kubernetes" && stat -c '%a %n' . *)" = "700 .
600 apiserver-etcd-client.crt
600 apiserver-etcd-client.key
600 etcd-ca.crt" ]
  before=$(serial)
  unchanged 16-kubernetes
  [ "$(serial)" = "$before" ]
}

@test "C5: all formats have the same endpoints and files" {
  servers=https://$(address etcd1):2379,https://$(address etcd2):2379,https://$(address etcd3):2379
  [ "$(flag etcd-servers)" = "$servers" ]
  [ "$(flag etcd-prefix)" = /registry ]
  [ "$(flag etcd-servers 'KUBE-APISERVER BY LOAD BALANCER')" = "https://$(address lb1):2379" ]
  [[ $(printed 'OLDER PACKAGES') == *"KUBE_ETCD_SERVERS=\"--etcd-servers=$servers\""* ]]
  [[ $(printed KUBEADM) == *"  external:
    endpoints:
      - https://$(address etcd1):2379"*"caFile: $(flag etcd-cafile)"*"keyFile: $(flag etcd-keyfile)"* ]]
}

@test "C5: requests like those of kube-apiserver work with the printed files and endpoints" {
  on etcd1 cat /opt/etcd/bin/etcdctl | on lb1 sh -c 'cat >/root/etcdctl && chmod 755 /root/etcdctl'
  while IFS=$'\t' read -r here there mode; do
    on lb1 sh -c "install -D -m $mode /dev/stdin $there" <"$ROOT/test/lab/$here"
  done < <(printed 'FILE HERE')
  works "$(flag etcd-servers)" /registry/pods/direct
  compacts "$(flag etcd-servers)" /registry/pods/direct
}

@test "C5: the same requests work through HAProxy" {
  balanced=$(flag etcd-servers 'KUBE-APISERVER BY LOAD BALANCER')
  works "$balanced" /registry/pods/balanced
  compacts "$balanced" /registry/pods/balanced
}

@test "C5: with the printed inventory lines, requests and compaction work under authentication" {
  alter "/^    members:\$/i\\    $(printed INVENTORY | tail -n 1)"
  runbook 13-client-access --yes
  works "$(flag etcd-servers)" /registry/pods/authenticated
  compacts "$(flag etcd-servers)" /registry/pods/authenticated
  run ! etcdctls etcd1 --cert=/etc/etcd/ssl/server/tls.crt --key=/etc/etcd/ssl/server/tls.key get /registry
  [[ $output == *'permission denied'* ]]
}

@test "E2: the options for other clients work as they are printed" {
  mapfile -t options < <(printed 'OTHER CLIENTS')
  for option in "${options[@]:1}"; do
    on lb1 sh -c "install -D -m 600 /dev/stdin ${option#*=}" <"${option#*=}"
  done
  on lb1 sh -c "/root/etcdctl ${options[*]} put /consumer yes"
  [ "$(etcdctls etcd2 get /consumer --print-value-only)" = yes ]
}

# bats test_tags=thorough
@test "C5: an unreachable host is reported, and the settings are still printed" {
  fault kill etcd3
  run -0 runbook 16-kubernetes
  [[ $output == *"etcd3 can't be reached"*"https://$(address etcd3):2379"* ]]
  fault start etcd3
}
