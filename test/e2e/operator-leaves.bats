#!/usr/bin/env bats
# Keeps a copy of every credential, and runs the commands of “When an operator leaves” in SECURITY.md.
# lb1 also stores the restic repositories. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-operator-leaves --members 1 --lbs 1
  export PKI=$ROOT/test/lab/pki/$LAB KEPT=$BATS_FILE_TMPDIR
  sed -i '/^    members:$/i\    access: { shop: /shop/, web: { write: [/web/], httpGateway: true } }' "$INVENTORY"
  STORE=store@$(address lb1)
  export STORE SECRETS=$BATS_FILE_TMPDIR/secrets
  on lb1 sh -c 'useradd -m -p "*" store && mkdir ~store/.ssh'
  new_repositories first
  runbook all --yes
}

teardown_file() {
  lab_down
  forget_cluster
}

# new_repositories NAME: replaces the locations, the passwords and the SFTP key
new_repositories() {
  rm -rf "$SECRETS" && mkdir "$SECRETS"
  for name in etcd pki; do openssl rand -hex 32 >"$SECRETS/$name"; done
  ssh-keygen -q -t ed25519 -N '' -f "$SECRETS/key"
  chmod 600 "$SECRETS"/*
  on lb1 sh -c 'cat >~store/.ssh/authorized_keys' <"$SECRETS/key.pub"
  sed -i '/^    backup:/d' "$INVENTORY"
  echo "    backup: { elsewhere: { repository: sftp:$STORE:$1-etcd, passwordFile: $SECRETS/etcd, identityFile: $SECRETS/key, \
knownHostsFile: $LAB_KEYS/known_hosts, pki: { repository: sftp:$STORE:$1-pki, passwordFile: $SECRETS/pki } } }" >>"$INVENTORY"
}

# with_key KEY USER@ADDRESS COMMAND…
with_key() { ssh -F none -o BatchMode=yes -o IdentitiesOnly=yes -o ServerAliveInterval=2 -o UserKnownHostsFile="$LAB_KEYS/known_hosts" -i "$@"; }

# copies_in REPOSITORY PASSWORD_FILE: lists the snapshots in a stolen copy of the repository
copies_in() {
  on lb1 tar -C /home/store -c "$1" | tar -C "$BATS_TEST_TMPDIR" -x
  restic --no-cache --no-lock -r "$BATS_TEST_TMPDIR/$1" -p "$2" list snapshots
}

# keep_open NAME COMMAND…: runs it in the background. NAME.out has its output, and NAME.closed marks its end.
keep_open() { { "${@:2}" || :; touch "$KEPT/$1.closed"; } </dev/null >"$KEPT/$1.out" 2>&1 3>&- & }

# commands STEP: prints the commands of this step of the page
commands() { page_commands SECURITY.md 'When an operator leaves' "$1"; }

# step STEP: runs its commands next to the inventory. The only member needs --allow-downtime.
step() {
  local script
  script=$(commands "$1" | sed "s|^npx \(zx .*\)|$ROOT/bin/\1 --hosts $INVENTORY --yes --allow-downtime|")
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

# request PATH JSON [TOKEN]: with a current certificate
request() {
  curl -sSkN --fail-with-body --cert "$PKI/access/web/web.crt" --key "$PKI/access/web/web.key" \
    "https://$(address etcd1):2379/v3/$1" -d "$2" -H "Authorization: ${3-}"
}

# logs_in USER PASSWORD
logs_in() { request auth/authenticate "{\"name\": \"$1\", \"password\": \"$2\"}"; }
token_of() { logs_in "$@" | grep -oP '"token":"\K[^"]+'; }

# reads TOKEN: the key is /web/a
reads() { request kv/range '{"key": "L3dlYi9h"}' "$1"; }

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

  cp "$LAB_KEYS/id_ed25519" "$KEPT/ssh"
  cp -a "$SECRETS" "$KEPT/restic"
  with_key "$KEPT/restic/key" "$STORE" true
  for name in etcd pki; do copies_in first-$name "$KEPT/restic/$name" | grep .; done
}

@test 'after step 1, the old ssh key is refused, and its sessions are closed' {
  local key=$BATS_TEST_TMPDIR/id_ed25519
  ssh-keygen -q -t ed25519 -N '' -f "$key"
  for host in etcd1 lb1; do
    keep_open $host with_key "$KEPT/ssh" "root@$(address $host)" 'echo open && sleep infinity'
    eventually 20 grep -x open "$KEPT/$host.out"
    on $host sh -c 'cat >.ssh/authorized_keys' <"$key.pub"
  done
  cp "$key"{,.pub} "$LAB_KEYS"
  [ ! -e "$KEPT/etcd1.closed" ]
  step 1

  for host in etcd1 lb1; do
    eventually 20 test -e "$KEPT/$host.closed"
    run -255 with_key "$KEPT/ssh" "root@$(address $host)" true
    [[ $output == *'Permission denied'* ]]
  done
}

@test 'after steps 2 to 7, etcd refuses each copy, and accepts the new credentials' {
  new_repositories second
  runbook 08-backup --yes
  on lb1 sh -c 'ls ~store/first-*/snapshots' >"$KEPT/snapshots"
  step 3
  # This certificate is from the CA that step 4 replaces.
  of_client web >"$KEPT/web.pem"
  step 4
  keep_open watch curl -sSkN --cert "$KEPT/web.pem" "https://$(address etcd1):2379/v3/watch" \
    -H "Authorization: $(token_of root kept)" -d '{"create_request": {"key": "L3dlYi9h"}}'
  eventually 20 grep created "$KEPT/watch.out"
  [ ! -e "$KEPT/watch.closed" ]
  step 5
  eventually 20 test -e "$KEPT/watch.closed"

  # No member restarts after this.
  while read -r user password; do token_of "$user" "$password"; done <"$KEPT/passwords" >"$KEPT/tokens"
  while read -r token; do reads "$token"; done <"$KEPT/tokens"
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
  while read -r token; do
    run ! reads "$token"
    [[ $output == *'invalid auth token'* ]]
  done <"$KEPT/tokens"

  of_client shop | connects 2379
  of_member peer | connects 2380
  logs_in web "$(cat "$PKI/access/web/password")"
  [[ $(etcdctls etcd1 user get shop) != *root* ]]
  runbook all --dry-run
  runbook status
}

@test 'the old restic credentials open no later backup, and no new CA key' {
  on etcd1 systemctl start etcd-backup etcd-backup-copy
  on lb1 sh -c 'ls ~store/first-*/snapshots' | diff - "$KEPT/snapshots"
  run -255 with_key "$KEPT/restic/key" "$STORE" true
  [[ $output == *'Permission denied'* ]]
  for name in etcd pki; do
    copies_in second-$name "$SECRETS/$name" | grep .
    run ! copies_in second-$name "$KEPT/restic/$name"
    [[ $output == *'wrong password'* ]]
  done
}

@test 'status names a removed client until all.ts has revoked it' {
  of_client shop >"$KEPT/removed"
  sed -i 's|shop: /shop/, ||' "$INVENTORY"
  run -1 runbook status
  [[ $output == *'shop can still connect'* ]]
  run -10 runbook all --dry-run
  connects 2379 <"$KEPT/removed"
  runbook all --yes --allow-downtime --confirm-cluster "$LAB"
  run ! connects 2379 <"$KEPT/removed"
  runbook all --dry-run
  runbook status
}
