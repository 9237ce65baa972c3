#!/usr/bin/env bats
# Keeps a copy of every credential for etcd, and runs the commands of “When an operator leaves” in SECURITY.md.
# The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-operator-leaves --members 1 --lbs 1
  export PKI=$ROOT/test/lab/pki/$LAB KEPT=$BATS_FILE_TMPDIR
  sed -i '/^    members:$/i\    access: { shop: /shop/, web: { write: [/web/], httpGateway: true } }' "$INVENTORY"
  runbook all --yes
  runbook 13-client-access --yes
}

teardown_file() {
  lab_down
  forget_cluster
}

# commands STEP: prints the commands of this step of the page
commands() {
  sed -n '/^## When an operator leaves/,/^## /p' "$ROOT/SECURITY.md" |
    awk -v step="$1." '/^[0-9]+\. / { at = $1 } /```/ { code = !code; next } code && at == step { $1 = $1; print }' | grep .
}

# step STEP: runs its commands next to the inventory. The only member needs --allow-downtime.
step() {
  local script
  script=$(commands "$1" | sed "s|pki/demo|pki/$LAB|; s|^zx .*|$ROOT/bin/& --hosts $INVENTORY --yes --allow-downtime|")
  [ -n "$script" ] && (cd "${INVENTORY%/*}" && bash -ec "$script" </dev/null)
}

# for_user NAME VERB: runs that command of step 6 on the member, and types a new password if it asks
for_user() {
  local command
  command=$(commands 6 | grep "user $2")
  printf 'replaced\nreplaced\n' | on etcd1 script -qec "bash -lc '${command/NAME/$1}'" /dev/null
}

# forge CA SUBJECT: prints a key, and a certificate that no record knows
forge() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj "$2" -CA "$PKI/$1-ca.crt" -CAkey "$PKI/$1-ca.key" \
    -addext basicConstraints=CA:FALSE -addext "subjectAltName=IP:$(address etcd1)"
}

of_client() { cat "$PKI/access/$1/$1".{crt,key}; }
of_member() { on etcd1 cat "/etc/etcd/ssl/$1"/tls.{crt,key}; }

# connects PORT: etcd accepts the certificate and key on stdin. The peer port also checks the source address.
connects() { on etcd1 sh -c "cat >tried.pem && curl --http1.1 -fsSk --cert tried.pem https://$(address etcd1):$1/version"; }

# logs_in USER PASSWORD: with a current certificate
logs_in() {
  curl -sSk --fail-with-body --cert "$PKI/access/web/web.crt" --key "$PKI/access/web/web.key" \
    "https://$(address etcd1):2379/v3/auth/authenticate" -d "{\"name\": \"$1\", \"password\": \"$2\"}"
}

@test 'an operator copies every credential during a CA rotation, and each copy works' {
  forge client /CN=root >"$KEPT/first-ca.2379"
  runbook 12-rotate-certificates --ca client --yes --allow-downtime
  forge client /CN=root >"$KEPT/second-ca.2379"
  forge peer "/CN=$LAB etcd peer" >"$KEPT/ca.2380"
  for client in shop web; do of_client $client >"$KEPT/$client.2379"; done
  for pair in client server; do of_member $pair >"$KEPT/$pair.2379"; done
  of_member peer >"$KEPT/peer.2380"
  on lb1 cat /etc/haproxy/etcd/check/tls.pem >"$KEPT/check.2379"

  etcdctls etcd1 auth disable
  for user in root shop; do etcdctls etcd1 user delete $user; done
  for user in root shop own; do
    etcdctls etcd1 user add $user:kept
    etcdctls etcd1 user grant-role $user root
  done
  etcdctls etcd1 auth enable
  printf '%s\n' {root,shop,own}' kept' "web $(cat "$PKI/access/web/password")" >"$KEPT/passwords"

  for copy in "$KEPT"/*.23??; do connects "${copy##*.}" <"$copy"; done
  while read -r user password; do logs_in "$user" "$password"; done <"$KEPT/passwords"
}

@test 'after the steps of the page, etcd refuses each copy, and accepts the new credentials' {
  step 3
  step 4
  step 5
  [[ $(for_user '' list) == *own* ]]
  for_user own delete
  for user in root shop; do for_user $user passwd; done
  step 7

  for copy in "$KEPT"/*.23??; do
    run ! connects "${copy##*.}" <"$copy"
    # Certificates are public, so an old key must not get a new certificate either.
    run ! grep -F "$(grep -A 1 'BEGIN.*PRIVATE KEY' "$copy" | tail -n 1)" <(of_client shop && of_client web && for pair in client server peer; do of_member $pair; done)
  done
  while read -r user password; do
    run ! logs_in "$user" "$password"
    [[ $output == *'authentication failed'* ]]
  done <"$KEPT/passwords"

  of_client shop | connects 2379
  of_member peer | connects 2380
  logs_in web "$(cat "$PKI/access/web/password")"
  [[ $(etcdctls etcd1 user get shop) != *root* ]]
  runbook all --dry-run
  runbook status
}

@test 'status names a removed client until all.ts has revoked it' {
  of_client shop >"$KEPT/removed"
  sed -i 's|shop: /shop/, ||' "$INVENTORY"
  run -1 runbook status
  [[ $output == *'shop can still connect'* ]]
  run -10 runbook all --dry-run
  connects 2379 <"$KEPT/removed"
  runbook all --yes --allow-downtime
  run ! connects 2379 <"$KEPT/removed"
  runbook all --dry-run
  runbook status
}
