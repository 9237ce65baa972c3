#!/usr/bin/env bats
# Authentication is switched on under a real Patroni, by following the printed advice. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash

# Patroni starts as on many existing clusters: it is not in the inventory, and uses the admin certificate.
setup_file() {
  local folder=$BATS_FILE_TMPDIR/admin
  needs_etcd 3.5.28 # Earlier releases renew a lease without a token.
  lab_up e2e-auth --lbs 0
  without_authentication runbook all --yes
  mkdir "$folder"
  for file in client-ca.crt client/tls.{crt,key}; do on etcd1 cat "/etc/etcd/ssl/$file" >"$folder/${file#*/}"; done
  cat >"$folder/patroni.yml" <<EOF
etcd3:
  hosts: $(address etcd1):2379
  protocol: https
  cacert: /etc/patroni/etcd/client-ca.crt
  cert: /etc/patroni/etcd/tls.crt
  key: /etc/patroni/etcd/tls.key
EOF
  patroni_up "$folder"
}
teardown_file() { lab_down; }

add_client() { sed -i "/^    access:\$/a\\      $1" "$INVENTORY"; }
keys_expired() { ! etcdctls etcd1 get --prefix --keys-only /service/ | grep -E 'leader|members'; }

@test "G2: authentication stays off until Patroni is listed and paused, even with --yes" {
  alter '/^    members:$/i\    access:\n      billing: /billing/'
  run -5 runbook 13-client-access --yes
  [[ $output == *'would lock out Patroni (/service/pg/)'* ]]
  add_client "$(grep -o '[a-z-]*: { patroni: .*' <<<"$output")"
  run -5 runbook 13-client-access --yes --clients-updated
  [[ $output == *'Patroni 3.0.2'*'must be paused'* ]]
  follow_patronictl pause
  not_demoted
}

@test "G2: PostgreSQL takes every write while authentication is switched on, also if the operator is slow" {
  run -0 runbook 13-client-access --yes --clients-updated
  [[ $output == *'Connected now: '*'systemctl restart patroni'* ]]
  eventually 60 keys_expired
  run -0 runbook 13-client-access
  [[ $output == *'is paused and has no leader'* ]]
  patroni_update "$ROOT/test/lab/pki/$LAB/access/patroni-service"
  eventually 30 shows_leader
  follow_patronictl resume
  not_demoted
  run -0 runbook 13-client-access
  [[ $output != *'is paused'* && $output != *'locked out'* ]]
}

@test "G2: members restart under an old Patroni only while it is paused" {
  sed -i '/^    etcd:$/a\      config: { snapshot-count: 20000 }' "$INVENTORY"
  run -5 runbook 04-cluster --yes
  [[ $output == *'Patroni 3.0.2 (/service/pg/) can demote PostgreSQL'* ]]
  follow_patronictl pause
  runbook 04-cluster --yes
  eventually 30 shows_leader
  follow_patronictl resume
  not_demoted
}

@test "G2: no member is removed under an old Patroni that is not paused" {
  cp "$INVENTORY" "$BATS_TEST_TMPDIR/inventory"
  sed -i '/^      etcd3:/d' "$INVENTORY"
  run -5 runbook 11-members --yes --confirm-cluster "$LAB" --clients-updated
  cp "$BATS_TEST_TMPDIR/inventory" "$INVENTORY"
  [[ $output == *'can demote PostgreSQL'* ]]
}

@test "G2: APISIX and Kubernetes are found by their keys" {
  patronictl pause --wait
  etcdctls etcd1 auth disable
  for key in /apisix/routes/1 /registry/namespaces/default; do etcdctls etcd1 put "$key" x; done
  run -5 runbook 13-client-access --yes
  [[ $output == *'apisix: { apisix: /apisix/ }'*'kubernetes: { kubernetes: true }'* ]]
}
