#!/usr/bin/env bats
# Access ends when the operator ends it. One member is enough, and its sudo logs all output. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

CRL=/etc/etcd/ssl/revoked.crl

setup_file() {
  lab_up e2e-access-ends --members 1 --lbs 0 --user admin
  as_root etcd1 sh -c 'echo "Defaults log_output, !compress_io" >/etc/sudoers.d/log'
  export PKI=$ROOT/test/lab/pki/$LAB KEPT=$BATS_FILE_TMPDIR
  cd "$KEPT" || return
  local ca=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 900)
  "${ca[@]}" -subj '/CN=Acme root' -keyout root.key -out root.crt
  "${ca[@]}" -subj '/CN=Acme etcd' -keyout etcd.key -out etcd.crt -CA root.crt -CAkey root.key -addext keyUsage=critical,keyCertSign
  "${ca[@]}" -subj /O=Employee -keyout employee.key -out employee.crt -CA root.crt -CAkey root.key -addext basicConstraints=CA:FALSE
  cat employee.{crt,key} >employee
  cat etcd.crt root.crt >ca.pem
  echo "    pki: { clientCa: { certificate: $KEPT/ca.pem, key: $KEPT/etcd.key } }" >>"$INVENTORY"
}

teardown_file() { lab_down; }

admin() { as_root etcd1 /opt/etcd/bin/etcdctls "$@"; }
keep() { cat "$PKI/access/$1/$1".{crt,key} >"$KEPT/$2"; } # CLIENT NAME

# request NAME PATH [CURL OPTION…]: uses the certificate that was kept under this name
request() { curl -fsSk --cert "$KEPT/$1" "https://$(address etcd1):2379/$2" "${@:3}"; }
connects() { request "$1" version; }
logs_in() { request "$1" v3/auth/authenticate -d "{\"name\":\"$2\",\"password\":\"$3\"}"; } # NAME USER PASSWORD

@test "a company's intermediate CA needs authentication" {
  without_authentication run -5 runbook all --yes
  [[ $output == *'below the root CA “Acme root” could delete all keys'* ]]
  echo '    access: { billing: /billing/, crm: /crm/, web: { write: /web/, httpGateway: true } }' >>"$INVENTORY"
  runbook all --yes
  run ! request employee v3/kv/deleterange -d '{"key":"eA=="}'
  admin auth disable
  run -5 runbook all --yes
  [[ $output == *'Authentication is off'*13-client-access* ]]
  without_authentication run -5 runbook all --yes
  [[ $output == *'can delete all keys: authentication is off'*13-client-access* ]]
  request employee v3/kv/deleterange -d '{"key":"eA=="}'
  runbook 13-client-access --yes
  run ! request employee v3/kv/deleterange -d '{"key":"eA=="}'
  runbook all --dry-run
  runbook status
}

@test "the revocation of a client covers its certificate from before a renewal" {
  keep billing first
  rm "$PKI/access/billing/billing.key"
  runbook all
  keep billing second
  connects first
  mkdir "$PKI/revoked" && cp "$PKI/access/billing/billing.crt" "$PKI/revoked/"
  runbook 13-client-access
  keep billing third
  for name in first second; do run ! connects $name; done
  connects third
}

@test "the revocation of an admin certificate covers its predecessors, and the HTTP gateway keeps working" {
  for name in admin1 admin2; do
    as_root etcd1 cat /etc/etcd/ssl/client/tls.{crt,key} >"$KEPT/$name"
    sleep 1 # certificates record whole seconds
    as_root etcd1 rm /etc/etcd/ssl/client/tls.key
    runbook 05-pki
    connects $name
  done
  openssl x509 -in "$KEPT/admin2" >"$PKI/revoked/admin.crt"
  runbook 13-client-access --yes
  for name in admin1 admin2; do run ! connects $name; done
  keep web web
  eventually 20 logs_in web web "$(cat "$PKI/access/web/password")"
  runbook status
}

@test "an old inventory with --yes revokes no client, also on a terminal" {
  keep crm crm
  sed -i 's|crm: /crm/, ||' "$INVENTORY"
  run -5 timeout 120 script -qec "$ROOT/bin/zx $ROOT/runbooks/all.ts --hosts $INVENTORY --yes" /dev/null </dev/null
  [[ $output == *'Not revoking crm'* ]]
  connects crm
  admin user get crm
  runbook all --yes --confirm-cluster "$LAB"
  run ! connects crm
  run ! admin user get crm
}

@test "05-pki repairs a truncated revocation list without a loss" {
  whole=$(as_root etcd1 sha256sum $CRL)
  for size in -40 20; do
    as_root etcd1 truncate -s "$size" $CRL
    run ! connects third
    run ! runbook status
    [[ $output == *05-pki.ts* ]]
    runbook 05-pki
    [ "$(as_root etcd1 sha256sum $CRL)" = "$whole" ]
    connects third
  done
}

@test "status fails while root has an old password, and the advice discards it" {
  admin auth disable
  admin user delete root
  admin user add root:old
  admin user grant-role root root
  admin auth enable
  logs_in web root old
  run -1 runbook status
  [[ $output == *'full access as root'*--revoke-unlisted* ]]
  runbook 13-client-access --revoke-unlisted --yes
  run ! logs_in web root old
  unchanged 13-client-access --revoke-unlisted
  runbook status
}

@test "sudo's log gets no key and no value of a snapshot" {
  admin put /secret hunter2-in-etcd
  as_root etcd1 sh -c 'rm -rf /var/log/sudo-io/*'
  runbook 08-backup --now
  grep -q hunter2-in-etcd "$ROOT/test/lab/backups/$LAB"/*.db
  runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  as_root etcd1 grep -rq ' binary' /var/log/sudo-io
  run -1 as_root etcd1 grep -rlE 'hunter2-in-etcd|BEGIN CERTIFICATE' /var/log/sudo-io
}
