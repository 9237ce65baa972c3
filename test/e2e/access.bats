#!/usr/bin/env bats
# Client permissions and revocation. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/writer.bash

setup_file() {
  lab_up e2e-access
  without_authentication runbook all --yes
  on etcd1 cat /opt/etcd/bin/etcdctl | on lb1 sh -c 'cat >/usr/local/bin/etcdctl && chmod 755 /usr/local/bin/etcdctl'
}

teardown_file() {
  stop_writing
  lab_down
}

# clients ACCESS: sets `access` in the inventory, and runs 13
clients() {
  alter "/^    members:\$/i\\    access: { $1 }"
  runbook 13-client-access --yes --confirm-cluster "$LAB"
}

# hand_over NAME: copies the client's folder to a host
hand_over() { tar -C "$ROOT/test/lab/pki/$LAB/access" -c "$1" | on lb1 tar -C /root -x --no-same-owner; }

# [AT=MEMBER] as NAME WORDS…: runs etcdctl as this client. AT bypasses the load balancer
as() {
  local at=${AT:+ETCDCTL_ENDPOINTS=https://$(address "$AT"):2379}
  on lb1 sh -c "cd /root/$1 && . ./etcdctl.env && $at etcdctl --command-timeout=3s ${*:2}"
}

# [AT=MEMBER] watching NAME FILE: starts a watch on the client's keys
watching() { as "$1" watch --prefix "/$1/" >"$BATS_TEST_TMPDIR/$2" 3>&- 2>&1 & }

@test "F10: authentication stays off while a client has no user, and the error shows how to add it" {
  local pki=$ROOT/test/lab/pki/$LAB
  mkdir "$pki/by-hand"
  openssl req -new -newkey rsa:2048 -nodes -keyout "$pki/by-hand/tls.key" -subj /CN=kube-apiserver-etcd-client |
    openssl x509 -req -CA "$pki/client-ca.crt" -CAkey "$pki/client-ca.key" -set_serial 1 -out "$pki/by-hand/tls.crt"
  run -0 clients 'team-a: /team-a/, team-b: /team-b/'
  [[ $output == *'kube-apiserver-etcd-client: { all: true }'* ]]
  hand_over team-a
  hand_over team-b
  as team-a put /elsewhere yes
  unchanged 13-client-access
}

@test "F11: a removed client loses its access and watches immediately, and other clients lose no write" {
  watching team-a stays
  watching team-b goes
  # HAProxy hides who is connected to a member.
  AT=etcd2 watching team-b goes-too
  start_writing
  sleep 2
  for client in team-a team-b; do etcdctls etcd1 put "/$client/key" before; done
  for file in stays goes goes-too; do eventually 20 grep -qx before "$BATS_TEST_TMPDIR/$file"; done
  clients 'team-a: /team-a/'
  for client in team-a team-b; do etcdctls etcd1 put "/$client/key" after; done
  eventually 20 grep -qx after "$BATS_TEST_TMPDIR/stays"
  run ! grep -x after "$BATS_TEST_TMPDIR/goes" "$BATS_TEST_TMPDIR/goes-too"
  for member in $MEMBERS; do
    AT=$member as team-a get /team-a/key
    AT=$member run ! as team-b get /team-b/key
  done
  nothing_lost
  gap_within 1000
  unchanged 13-client-access
}

@test "F10: the commands in a client's folder give access to only its own keys" {
  clients 'team-a: /team-a/, reports: { read: /team-a/ }, kube-apiserver-etcd-client: { all: true }'
  hand_over team-a
  hand_over reports
  commands=$(sed -n 's/^    //p' "$ROOT/test/lab/pki/$LAB/access/team-a/README.md")
  on lb1 sh -c "cd /root/team-a && $commands" | grep -qx world
  [ "$(as reports get /team-a/hello --print-value-only)" = world ]
  for refused in 'team-a put /team-b/x 1' 'team-a get /elsewhere' 'reports put /team-a/hello 1'; do
    # shellcheck disable=SC2086 # words
    run ! as $refused
    [[ $output == *'permission denied'* ]]
  done
}

@test "a client that loses a prefix is named first, and its open watches end, also after a kill" {
  clients 'team-a: /team-a/, reports: { read: [/team-a/, /reports/] }, kube-apiserver-etcd-client: { all: true }'
  watching reports balanced
  AT=etcd2 watching reports direct
  put_and_see() { etcdctls etcd1 put /reports/key before && grep -qx before "$BATS_TEST_TMPDIR/$1"; }
  for file in balanced direct; do eventually 20 put_and_see "$file"; done
  sed -i 's|\[/team-a/, /reports/\]|/team-a/|' "$INVENTORY"
  run -2 runbook all
  [[ $output == *'reports loses read access to /reports/'* ]]

  begin all --yes
  eventually 120 happened '"phase":"end".*"step":"Update users'
  kill_run
  runbook all --yes --wait 2m
  etcdctls etcd1 put /reports/key after
  for file in balanced direct; do eventually 20 grep -q 'permission denied' "$BATS_TEST_TMPDIR/$file"; done
  run ! grep -x after "$BATS_TEST_TMPDIR/balanced" "$BATS_TEST_TMPDIR/direct"
}

@test "F10: the other runbooks work with authentication on" {
  before=$(pids)
  unchanged 13-client-access
  unchanged all
  run -0 runbook status
  [[ $output == *'Healthy: 3 of 3'* ]]
  runbook 08-backup --now
  runbook 12-rotate-certificates --yes
  runbook 14-maintenance --yes
  [ "$(pids)" = "$before" ]
  as team-a get /team-a/hello
}

@test "after a new load balancer port, all.ts names the folders once, and they work" {
  sed -i '/^    members:$/i\    haproxy: { port: 12379 }' "$INVENTORY"
  run -0 runbook all --yes --json
  [ "$(grep -c '"warning".*Hand out .*/team-a' <<<"$output")" = 1 ]
  hand_over team-a
  as team-a get /team-a/hello
  run -0 runbook all
  [[ $output != *'Hand out'* ]]
}

@test "a restore applies the rights and passwords of the inventory, or status fails until they apply" {
  web='web: { write: /web/, httpGateway: true }, kube-apiserver-etcd-client: { all: true }'
  set_access() { sed -i "s|^    access: .*|    access: { $1, $web }|" "$INVENTORY"; }
  logs_in() { etcdctls etcd1 --user "$1:$2" endpoint health; }
  password=$ROOT/test/lab/pki/$LAB/access/web/password
  set_access 'team-a: { all: true }'
  runbook 13-client-access --yes --confirm-cluster "$LAB"
  old=$(cat "$password")
  runbook 08-backup --now
  set_access 'team-a: /team-a/'
  rm "$password"
  runbook 13-client-access --yes --clients-updated

  inventory_applies() {
    run ! logs_in web "$old"
    logs_in web "$(cat "$password")"
    run ! as team-a get /elsewhere
    runbook status
  }

  # A restore cannot apply access while a client has no folder.
  set_access 'team-a: /team-a/, late: /late/'
  run -5 runbook 09-restore --snapshot latest --again --confirm-cluster "$LAB"
  [[ $output == *'The restore cannot apply access'*'The data is restored'*13-client-access* ]]
  logs_in web "$old"
  run -1 runbook status
  [[ $output == *'A restore has brought back the users'* ]]
  runbook 13-client-access --yes
  inventory_applies

  run -0 runbook 09-restore --snapshot latest --again --confirm-cluster "$LAB"
  [[ $output == *'The restore also applies access'* ]]
  inventory_applies
}
