#!/usr/bin/env bats
# Inspects a cluster with status, etcdctls and curl. Also tests the version warnings.

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() { cluster_up; }

teardown_file() {
  alter # the next file may use this inventory
  lab_down
}

setup() {
  alter
}

# seen: prints the status event, and ignores the exit code.
seen() { runbook status --json | grep '^{"event":"status"'; }

# row MEMBER [EVENT]: prints its entry in this status event, or in a new one.
row() { echo "${2-$(seen)}" | grep -oE "\{\"member\":\"$1\",.*" | sed 's/},{"member":.*//'; }

# latest PATTERN: the last status of the background run matches.
latest() { grep '^{"event":"status"' "$EVENTS" | tail -n 1 | grep -e "$1"; }

# rest HOST PATH: asks etcd2's client port from that host, with the admin certificate; the status code comes last.
rest() {
  on "$1" curl -sS -m 5 -w '\n%{http_code}' --cacert /etc/etcd/ssl/client-ca.crt --cert /etc/etcd/ssl/client/tls.crt \
    --key /etc/etcd/ssl/client/tls.key "https://etcd2:2379$2"
}

# gateway PEM PATH BODY [TOKEN]: asks the gateway of etcd2 with this certificate and key. The status code comes last.
gateway() {
  curl -sS -m 20 -w '\n%{http_code}' --cacert "$ROOT/test/lab/pki/$LAB/client-ca.crt" --cert "$1" \
    "https://$(address etcd2):2379/v3/$2" -d "$3" ${4:+-H "Authorization: $4"}
}

@test "B4: each member is queried on its own port, over TLS" {
  event=$(seen)
  for host in $MEMBERS; do
    [[ $(row "$host" "$event") == *'"scheme":"https"'*'"healthy":true'* ]]
    run -0 etcdctls "$host" --endpoints=https://127.0.0.1:2379 endpoint health
    [[ $output == *'is healthy'* ]]
  done
}

# bats test_tags=thorough
@test "B4: a stopped or frozen member is distinguished from an unreachable host, and the other members stay healthy" {
  on etcd2 systemctl stop etcd
  run -1 runbook status
  [[ $output == *'✗ etcd2 does not answer: '*'2 of 3 members serve. One more failure stops writes'*'(exit 1)' ]]
  [[ $(row etcd2) == *'"role":"down"'* && $(row etcd1) == *'"healthy":true'* ]]
  on etcd2 systemctl start etcd
  on etcd3 systemctl kill -s STOP etcd
  run -1 runbook status
  on etcd3 systemctl kill -s CONT etcd
  [[ $output == *'✗ etcd3 does not answer: '* ]]
  eventually 20 runbook status
}

# bats test_tags=thorough
@test "B4: a TLS error is not reported as down, and a crash loop is not reported as starting" {
  on etcd1 sh -c 'cd /etc/etcd/ssl && cp client-ca.crt /root && cp peer-ca.crt client-ca.crt'
  on etcd2 sh -c 'systemctl stop etcd && chown root: /var/lib/etcd/*.etcd/member/snap/db && ! systemctl start etcd'
  run -1 runbook status
  on etcd1 cp /root/client-ca.crt /etc/etcd/ssl
  on etcd2 sh -c 'chown etcd: /var/lib/etcd/*.etcd/member/snap/db && systemctl restart etcd'
  [[ $output == *'✗ etcd1 runs, but etcdctl rejects its certificate: certificate signed by unknown authority'* ]]
  [[ $output == *'✗ etcd2 does not answer: etcd keeps crashing: failed to open database: '*': permission denied'* ]]
  [[ $output == *'2 of 3 members serve. One more failure stops writes'* ]]
}

# bats test_tags=thorough
@test "an admin certificate without the role root is urgent, and refuses a run until the advice was followed" {
  on etcd2 sh -c 'cd /etc/etcd/ssl && cp server/tls.crt server/tls.key client/'
  run -1 runbook status
  [[ $output == *'✗ etcd2 runs, but its admin certificate names '*'not an etcd user with the role root'* ]]
  run -5 runbook 14-maintenance --yes
  [[ $output == *'etcd2 runs, but '*'05-pki.ts'* ]]
  runbook 05-pki --yes
  runbook status
}

# bats test_tags=thorough
@test "B4: an unreachable host is a finding, and its row comes from the member list" {
  id=$(row etcd1 | grep -oE '"id":"[0-9a-f]+"')
  fault kill etcd1
  run -1 runbook status --json
  fault start etcd1
  [[ $output == *"etcd1 can't be reached over ssh"*'"kind":"host-unreachable"'* || $output == *'"kind":"host-unreachable"'*"etcd1 can't be reached over ssh"* ]]
  [[ $output == *'2 of 3 members serve'* && $output == *'"role":"unreachable",'"$id"* ]]
  eventually 60 runbook status
}

# bats test_tags=thorough
@test "a file that cannot be read is a finding, and is urgent only if the cluster uses it" {
  on etcd2 ln -s etcd-backup-copy /var/lib/etcd-backup-copy
  run runbook status
  on etcd2 rm /var/lib/etcd-backup-copy
  [[ $status == 0 && $output == *'! Cannot read /var/lib/etcd-backup-copy/copied on etcd2: Too many levels'* ]]
  on etcd2 sh -c 'cd /etc/etcd && mv etcd.yaml kept && ln -s etcd.yaml etcd.yaml'
  run runbook status
  on etcd2 mv -T /etc/etcd/kept /etc/etcd/etcd.yaml
  [[ $status == 1 && $output == *'✗ Cannot read /etc/etcd/etcd.yaml on etcd2: '*'3 of 3 members serve'* ]]
  [[ $output != *'over ssh'* ]]
}

# bats test_tags=thorough
@test "B4: --watch survives an unreachable host, reconnects, and stops at Ctrl-C" {
  begin status --watch
  eventually 20 latest '"health":"healthy"'
  fault kill etcd2
  eventually 30 latest "etcd2 can't be reached over ssh"
  latest '2 of 3 members serve'
  fault start etcd2
  eventually 60 latest '"health":"healthy"'
  kill -INT "$RUN"
  ended 0
}

# bats test_tags=thorough
@test "a load balancer with other members than the inventory is urgent, until 07-haproxy has run" {
  on lb1 sh -c 'sed -i "/ server etcd2 /d; s/ server etcd3 [^ ]*/ server etcd3 192.0.2.3:2379/
    / server etcd1 /{p;s/etcd1/etcd9/}" /etc/haproxy/haproxy.cfg && systemctl reload haproxy'
  run -1 runbook status
  [[ $output == *'✗ HAProxy on lb1 '*'lacks etcd2'*'etcd3 at 192.0.2.3'*etcd9*'inventory may be old'* ]]
  [[ $output != *Healthy* ]]
  follow '.*07-haproxy'
  run -0 runbook status
}

@test "C6: the table shows each member's ID, version, role and database size" {
  run -0 runbook status
  [[ $output == *'MEMBER'*'ID'*'VERSION'*'ROLE'*'DB'*'CERTIFICATE'*'LB'*'BACKUP'* ]]
  [ "$(grep -cE '^ +etcd[123] .* leader ' <<<"$output")" = 1 ]
  [ "$(grep -oE '^ +etcd[123] +[0-9a-f]+' <<<"$output" | awk '{ print $2, $1 }' | sort)" = \
    "$(etcdctls etcd1 member list | awk -F ', ' '{ print $1, $3 }' | sort)" ]
}

# bats test_tags=thorough
@test "C6: --limit shows one member, but queries all members" {
  run -0 runbook status --limit etcd2
  [ "$(grep -cE '^ +etcd[123] ' <<<"$output")" = 1 ]
  [[ $output == *'3 of 3 members serve'* ]]
}

@test "D4: the wrapper shows the cluster's health and members from any member" {
  for host in $MEMBERS; do
    run -0 etcdctls "$host" endpoint health --cluster -w table
    [ "$(grep -c '│ *true │' <<<"$output")" = 3 ] || [ "$(grep -c '| *true |' <<<"$output")" = 3 ]
    run -0 etcdctls "$host" member list -w table
    for member in $MEMBERS; do [[ $output == *" started "*" $member "* ]]; done
  done
}

@test "D4: /health and /version answer with the certificates, and v2 is not there" {
  run -0 rest etcd1 /health
  [[ $output == *'"health":"true"'*$'\n200' ]]
  run -0 rest etcd1 /version
  [[ $output == *"\"etcdserver\":\"$(awk '$1 == "version:" { print $2 }' "$INVENTORY")\""*$'\n200' ]]
  run -0 rest etcd1 /v2/members
  [[ $output == *$'\n404' ]]
}

@test "D4: the v3 gateway shows the members to a client with a password, and refuses the admin certificate" {
  cd "$BATS_TEST_TMPDIR"
  ca=$ROOT/test/lab/pki/$LAB/client-ca
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=web -CA "$ca.crt" -CAkey "$ca.key" \
    -addext basicConstraints=CA:FALSE -keyout - >web.pem
  ctl etcd2 user add web:secret
  token=$(gateway web.pem auth/authenticate '{"name":"web","password":"secret"}' | grep -oP '"token":"\K[^"]+')
  run -0 gateway web.pem cluster/member/list '{}' "$token"
  ctl etcd2 user delete web
  for host in $MEMBERS; do [[ $output == *"\"name\":\"$host\""* ]]; done
  [[ $output == *$'\n200' ]]
  on etcd1 cat /etc/etcd/ssl/client/tls.{crt,key} >admin.pem
  run -0 gateway admin.pem cluster/member/list '{}'
  [[ $output == *CommonName*$'\n400' ]]
}

@test "D4: without a certificate, or in plain http, nothing is shown" {
  # shellcheck disable=SC2016 # expands over there
  run -0 on etcd1 sh -c '! curl -sS -m 5 --cacert /etc/etcd/ssl/client-ca.crt https://etcd2:2379/health || exit 1
    curl -sS -m 5 http://etcd2:2379/health || :'
  [[ $output != *'"health"'* ]]
}

@test "C8: a release that corrupts data is refused, with the reason and what to use instead" {
  alter 's/version: .*/version: 3.5.2/'
  for book in 00-preflight 01-install all; do
    run -2 runbook "$book"
    [[ $output == *'etcd 3.5.2 can corrupt data: a crash under load can leave members with different data (fixed in 3.5.3): use 3.5.'* ]]
    [[ $output == *'No host was contacted.'* ]]
  done
}

# bats test_tags=thorough
@test "C8: an old patch release gets a warning for each known bug, and 3.4 always gets a warning" {
  alter 's/version: .*/version: 3.5.5/'
  run -0 runbook 00-preflight
  [[ $output == *'etcd 3.5.5 has '*' serious bugs: use 3.5.'*'Before 3.5.6, a crash during defrag can corrupt the member'* ]]
  alter 's/version: .*/version: 3.4.45/'
  # Also refused, because the members run a later minor version.
  run -5 runbook 00-preflight
  [[ $output == *'etcd 3.4 gets no more fixes'*'plan the upgrade to 3.5'*'runs etcd 3.5.'*'another minor version'* ]]
}

# bats test_tags=thorough
@test "A5: a rerun never empties a data directory" {
  etcdctls etcd1 put /rows/a5 kept
  before=$(each sh -c 'stat -c "%n %i" /var/lib/etcd/*.etcd/member/*')
  runbook 03-datadir
  runbook all --yes
  [ "$(each sh -c 'stat -c "%n %i" /var/lib/etcd/*.etcd/member/*')" = "$before" ]
  each systemctl restart etcd
  eventually 20 etcdctls etcd1 endpoint health
  for host in $MEMBERS; do [ "$(ctl "$host" get /rows/a5 --print-value-only)" = kept ]; done
}
