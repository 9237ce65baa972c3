#!/usr/bin/env bats
# Uses the client folders of 13 as Kubernetes, Patroni and APISIX do. The tests build on one another.

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash
load clients/plain-client.bash

setup_file() { cluster_up; }

teardown_file() {
  lab_down
}

setup() { ACCESS=$ROOT/test/lab/pki/$LAB/access; }

# flag NAME [FILE]: its value among kube-apiserver's flags
flag() { sed -n "s/^ *--$1=//p" "$ACCESS/production/${2-kube-apiserver.flags}"; }

# value FILE KEY: its value in a YAML file
value() { sed -n "s/^ *$2: //p" "$ACCESS/$1"; }

# follow_readme CLIENT: copies the folder to lb1, tests the access and installs the files
follow_readme() {
  tar -C "$ACCESS" -c "$1" | on lb1 sh -ec "tar -C /root -x --no-same-owner; cd /root/$1; PATH=/root:\$PATH
    $(grep -E '^    (\.|etcdctl|install) ' "$ACCESS/$1/README.md")"
}

# gateway_range FILE KEY END: logs in at the HTTP gateway with the settings of this file, and reads a range
gateway_range() {
  local url token
  url=https://$(address etcd2):2379/v3
  local curl=(curl -sS --cacert "$(value "$1" '\(cacert\|ssl_trusted_certificate\)')" --cert "$(value "$1" cert)" --key "$(value "$1" key)")
  token=$(on lb1 "${curl[@]}" "$url/auth/authenticate" -d @- \
    <<<"{\"name\":\"$(value "$1" 'user\(name\)\?')\",\"password\":\"$(value "$1" password)\"}" | jq -r .token)
  on lb1 "${curl[@]}" "$url/kv/range" -H "Authorization: $token" \
    -d "{\"key\":\"$(printf %s "$2" | base64)\",\"range_end\":\"$(printf %s "$3" | base64)\"}"
}

# apiserver ENDPOINTS WORDS…: etcdctl on a node that has only what was copied to it, at the paths of the flags
apiserver() {
  on lb1 /root/etcdctl --endpoints="$1" --cacert="$(flag etcd-cafile)" --cert="$(flag etcd-certfile)" \
    --key="$(flag etcd-keyfile)" "${@:2}"
}

# works ENDPOINTS KEY: sends the kinds of requests that kube-apiserver sends
works() {
  local created=$'mod("'$2$'") = "0"\n\nput '$2$' one\n\nget '$2$'\n\n' lease revision
  revision=$(apiserver "$1" get "$2" -w json | jq .header.revision)
  apiserver "$1" watch "$2" --rev=$((revision + 1)) >"$BATS_TEST_TMPDIR/watched" 3>&- &
  local watcher=$!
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

@test "C5: without a client CA, 13 is refused before any host is contacted" {
  sed 's,keys/,/none/,' "$INVENTORY" >"$BATS_TEST_TMPDIR/hosts.yaml"
  INVENTORY=$BATS_TEST_TMPDIR/hosts.yaml run -2 runbook 13-client-access
  [[ $output == *'has no client CA'*'05-pki.ts'* ]]
}

@test "C5: the certificate is stored privately next to the inventory, and a rerun changes nothing" {
  # A later test switches it on again, under these clients.
  etcdctls etcd1 auth disable
  alter '/^    members:$/i\
    authentication: false\
    access:\
      pg-main:    { patroni: /service/ }\
      gateway:    { apisix: /apisix/ }\
      production: { kubernetes: true }\
      billing:    /billing/'
  run -10 runbook 13-client-access --dry-run
  [ ! -e "$ACCESS" ]
  runbook 13-client-access
  [ "$(find "$ACCESS" -printf '%y%m\n' | sort -u | xargs)" = 'd700 f600' ]
  before=$(cat "$ACCESS"/*/*)
  unchanged 13-client-access
  [ "$(cat "$ACCESS"/*/*)" = "$before" ]
}

@test "C5: all formats have the same endpoints and files" {
  servers=https://$(address etcd1):2379,https://$(address etcd2):2379,https://$(address etcd3):2379
  [ "$(flag etcd-servers)" = "$servers" ]
  [ -z "$(flag etcd-prefix)" ]
  [ "$(flag etcd-servers README.md)" = "https://$(address lb1):2379" ]
  [[ $(<"$ACCESS/production/apiserver.env") == *"KUBE_ETCD_SERVERS=\"--etcd-servers=$servers\""* ]]
  [[ $(<"$ACCESS/production/kubeadm.yaml") == *"  external:
    endpoints:
      - https://$(address etcd1):2379"*"caFile: $(flag etcd-cafile)"*"keyFile: $(flag etcd-keyfile)"* ]]
}

@test "C5: requests like those of kube-apiserver work with the folder's files and endpoints" {
  on etcd1 cat /opt/etcd/bin/etcdctl | on lb1 sh -c 'cat >/root/etcdctl && chmod 755 /root/etcdctl'
  follow_readme production
  works "$(flag etcd-servers)" /registry/pods/direct
  compacts "$(flag etcd-servers)" /registry/pods/direct
}

@test "C5: the same requests work through HAProxy" {
  balanced=$(flag etcd-servers README.md)
  works "$balanced" /registry/pods/balanced
  compacts "$balanced" /registry/pods/balanced
}

@test "C5: requests and compaction work under authentication" {
  sed -i '/authentication: false/d' "$INVENTORY"
  runbook 13-client-access --yes --clients-updated
  works "$(flag etcd-servers)" /registry/pods/authenticated
  compacts "$(flag etcd-servers)" /registry/pods/authenticated
  run ! etcdctls etcd1 --cert=/etc/etcd/ssl/server/tls.crt --key=/etc/etcd/ssl/server/tls.key get /registry
  [[ $output == *'permission denied'* ]]
}

@test "E2: the settings for other clients work as they are written" {
  follow_readme billing
  [ "$(etcdctls etcd2 get /billing/hello --print-value-only)" = world ]
}

@test "G3: the settings for Patroni and APISIX log in at the HTTP gateway, and reach only their own keys" {
  on lb1 useradd postgres
  follow_readme pg-main
  follow_readme gateway
  [[ $(gateway_range pg-main/patroni.yml /service/ /service0) == *'"revision"'* ]]
  [[ $(gateway_range gateway/config.yaml /apisix /apisiy) == *'"revision"'* ]]
  [[ $(gateway_range gateway/config.yaml /service/ /service0) == *'permission denied'* ]]
  run -1 grep -rFf "$ACCESS/pg-main/password" "$ROOT/test/lab/.runs"
}

# bats test_tags=thorough
@test "a client with nodes gets its files and a restart, and status notices a changed file" {
  start_plain_client lb1 shop
  sed -i "/^    access:/a\\      $(plain_client shop lb1)" "$INVENTORY"
  runbook 13-client-access
  [ -n "$(etcdctls etcd1 get /shop/lb1)" ]
  [ "$(on lb1 stat -c '%U %a' /etc/shop/etcd/shop.key)" = 'shop 600' ]
  unchanged 05-pki

  on lb1 sh -c 'echo >>/etc/shop/etcd/ca.crt'
  run -1 runbook status
  [[ $output == *'shop on lb1 is out of date: file /etc/shop/etcd/ca.crt'* ]]
  on lb1 systemctl disable --now shop
  sed -i '/^      shop:/s/nodes:.*}/}/' "$INVENTORY"
  runbook 13-client-access --yes --confirm-cluster "$LAB"
}

# bats test_tags=thorough
@test "G3: a password is replaced only after confirmation, also for a user that had none" {
  unchanged 13-client-access
  rm "$ACCESS/pg-main/password"
  sed -i 's,billing: .*,billing: { apisix: /billing/ },' "$INVENTORY"
  run -5 runbook 13-client-access --yes
  [[ $output == *'does not have the password in its folder'*'--clients-updated'* ]]
  runbook 13-client-access --clients-updated --yes
  follow_readme pg-main
  follow_readme billing
}

# bats test_tags=thorough
@test "C5: a folder is written while a host is unreachable, and it lists that host" {
  fault kill etcd3
  eventually 30 etcdctls etcd1 put /ready yes
  rm "$ACCESS/production/kube-apiserver.flags"
  run -3 runbook 13-client-access
  [[ $output == *etcd3*--limit* ]]
  runbook 13-client-access --limit etcd1,etcd2
  [[ $(flag etcd-servers) == *"https://$(address etcd3):2379" ]]
  fault start etcd3
}

# member_of ADDRESS: a member that this client is connected to
member_of() {
  for member in $MEMBERS; do
    if on "$member" ss -Htn state established dst "$1" | grep -q .; then echo "$member" && return; fi
  done
  return 1
}

# Only one member restarts, because a member with open watches needs seven seconds to stop.
# With versions of Patroni and etcd that can fail by chance, 04 warns or refuses. Then this test always fails.
# bats test_tags=thorough
@test "G4: PostgreSQL under Patroni stays writable while its member restarts, with authentication on" {
  needs_current_patroni
  # `lab up` writes a new inventory, with the version and its checksum.
  inventory=$(<"$INVENTORY")
  lab up --name "$LAB" --etcd "$ETCD_RUNBOOKS_ETCD"
  checksum=$(grep sha256: "$INVENTORY")
  sed "s/ version: .*/ version: $ETCD_RUNBOOKS_ETCD/; s/.* sha256: .*/$checksum/" <<<"$inventory" >"$INVENTORY"
  runbook all --yes
  patroni_up "$ACCESS/pg-main" sid
  member=$(member_of "$(on pg1 patroni-node primary)")
  before=$(pids)
  sed -i '/^    etcd:$/a\      config: { snapshot-count: 20004 }' "$INVENTORY"
  run -0 runbook 04-cluster --yes --limit "$member"
  [[ $output != *Patroni* ]]
  [ "$(pids)" != "$before" ]
  not_demoted
}
