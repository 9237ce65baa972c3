#!/usr/bin/env bats
# Refusals print the right error and change nothing. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  export CONTACTS=$BATS_FILE_TMPDIR/contacts
  mkdir "$BATS_FILE_TMPDIR/bin"
  printf '#!/bin/sh\necho "$@" >>%q\nexec %q "$@"\n' "$CONTACTS" "$(command -v ssh)" >"$BATS_FILE_TMPDIR/bin/ssh"
  chmod +x "$BATS_FILE_TMPDIR/bin/ssh"
  lab_up e2e-refusals --lbs 0
}

teardown_file() {
  lab_down
}

setup() {
  cd "$BATS_TEST_TMPDIR"
  rm -f "$CONTACTS"
  alter
}

# watched NAME [FLAG…]: runs a runbook, and logs each ssh call in $CONTACTS.
watched() { PATH=$BATS_FILE_TMPDIR/bin:$PATH runbook "$@"; }

# uncontacted FIRST_LINE NAME [FLAG…]: the run exits with 2 and this line, without starting ssh.
uncontacted() {
  run -2 watched "${@:2}"
  [ "${lines[0]}" = "$1" ]
  [[ ${lines[-1]} == *'(exit 2)' ]]
  [ ! -e "$CONTACTS" ]
}

# inventory LINE…: writes an inventory in the current directory.
inventory() {
  printf '%s\n' 'clusters:' '  demo:' '    members:' '      etcd1: 10.0.0.11' "$@" >hosts.yaml
  INVENTORY=hosts.yaml
}

serials() { each sh -c 'cat /etc/etcd/ssl/*/tls.crt | sha256sum'; }

@test 'a bad inventory exits with 2, shows file, line and advice, and contacts no host' {
  inventory '    etcd:' '      versoin: 3.5.33'
  uncontacted 'hosts.yaml:6:7: etcd has the unknown key `versoin`; did you mean `version`?' 04-cluster
  inventory '      etcd1: 10.0.0.12'
  uncontacted 'hosts.yaml:5:7: `etcd1` is a duplicate key (first in line 4). Merge or rename them' 04-cluster
  inventory '    loadBalancers: *members'
  uncontacted 'hosts.yaml:5:20: there is no anchor `&members` above this alias. For a text, use quotes' 04-cluster
  inventory '    etcd:' '      config: { snapshot-cuont: 5 }'
  uncontacted 'hosts.yaml:6:17: etcd.config: `snapshot-cuont` is not a key of etcd 3.7: did you mean `snapshot-count`?' all
  rm hosts.yaml
  run -2 watched 04-cluster
  [[ $output == 'hosts.yaml does not exist'*'--hosts FILE'*'clusters: { demo:'* ]]
  [ ! -e "$CONTACTS" ]
}

@test 'a bad option or a version without a checksum exits with 2, and contacts no host' {
  inventory '    etcd:' '      version: 3.5.98'
  uncontacted '--dry-rum is not an option of this runbook; did you mean --dry-run?' 04-cluster --dry-rum
  uncontacted 'no sha256 is known for etcd 3.5.98 on amd64' 01-install
  [[ $output == *'SHA256SUMS | grep etcd-v3.5.98-linux-amd64.tar.gz'* ]]
}

@test 'an unreachable host exits with 3 before any change, and --limit skips it' {
  fault kill etcd3
  run -3 watched 01-install
  [ "$(wc -l <"$CONTACTS")" = 3 ]
  [[ $output == *"etcd3 ($(address etcd3)) can't be reached over ssh"* ]]
  [[ $output == *'nothing was changed'*'--limit etcd1,etcd2'* ]]
  fault start etcd3
  run ! on etcd1 test -e /opt/etcd
}

@test 'a changed host key exits with 3 and the reason' {
  strange=$BATS_TEST_TMPDIR/known_hosts
  key=$(ssh-keygen -F "$(address etcd1)" -f "$LAB_KEYS/known_hosts" | awk '/ssh-/ { print $2, $3 }')
  sed "/^$(address etcd2) /s|ssh-.*|$key|" "$LAB_KEYS/known_hosts" >"$strange"
  alter "s|knownHostsFile: .*|knownHostsFile: $strange|"
  run -3 runbook 01-install
  [[ $output == *'its host key has changed'* ]]
  run ! on etcd1 test -e /opt/etcd
}

@test 'a rejected login key exits with 3 and the reason' {
  ssh-keygen -q -t ed25519 -N '' -f other
  alter "s|identityFile: .*|identityFile: $PWD/other|"
  run -3 runbook 01-install
  [[ $output == *'it does not accept the key for this user'* ]]
  run ! on etcd1 test -e /opt/etcd
}

@test 'A2: an archive with the wrong sha256 is not unpacked' {
  wrong=$(printf f%.0s {1..64})
  alter "s/amd64: [0-9a-f]*/amd64: $wrong/"
  run -1 runbook 01-install
  [[ $output == *"expected $wrong; it was not unpacked"* ]]
  each sh -c '! find /opt/etcd -type f | grep .'
}

@test 'an unmanaged file is refused with a diff, and --adopt replaces it and keeps a .before copy' {
  on etcd2 sh -c 'echo "export ETCDCTL_API=2" >/etc/profile.d/etcd.sh'
  run -5 runbook 01-install
  [[ $output == *'/etc/profile.d/etcd.sh was not written by these runbooks, on etcd2'* ]]
  [[ $output == *'- export ETCDCTL_API=2'* || $output == *'-export ETCDCTL_API=2'* ]]
  [[ $output == *'--adopt'* ]]
  [ "$(on etcd2 cat /etc/profile.d/etcd.sh)" = 'export ETCDCTL_API=2' ]
  runbook 01-install --adopt --yes
  [ "$(on etcd2 cat /etc/profile.d/etcd.sh.before)" = 'export ETCDCTL_API=2' ]
  on etcd2 grep -q 'Managed by etcd-runbooks' /etc/profile.d/etcd.sh
}

@test 'data of an unmanaged etcd is refused with exit 5, and is neither changed nor started' {
  on etcd1 sh -c 'mkdir -p /var/lib/etcd/etcd1.etcd/member/wal && echo precious >/var/lib/etcd/etcd1.etcd/member/wal/0.wal'
  look='find /var/lib/etcd -printf "%p %u %m %T@\n" -type f -exec sha256sum {} +'
  before=$(on etcd1 sh -c "$look")
  runbook 02-unit
  for book in 03-datadir 04-cluster; do
    run -5 runbook "$book"
    [[ $output == *'/var/lib/etcd/etcd1.etcd on etcd1 holds the data of an etcd that these runbooks did not set up'* ]]
  done
  run -5 runbook all --yes
  [ "$(on etcd1 sh -c "$look")" = "$before" ]
  run ! on etcd1 systemctl is-active etcd
  on etcd1 mv /var/lib/etcd /var/lib/etcd.old
}

@test 'an unmanaged etcd.yaml is refused with exit 5, and is unchanged' {
  runbook 03-datadir
  runbook 05-pki
  on etcd3 sh -c 'echo "name: somebody" >/etc/etcd/etcd.yaml'
  run -5 runbook 04-cluster
  [[ $output == *'/etc/etcd/etcd.yaml was not written by these runbooks, on etcd3'* ]]
  [ "$(on etcd3 cat /etc/etcd/etcd.yaml)" = 'name: somebody' ]
  run ! on etcd1 test -e /etc/etcd/etcd.yaml
  on etcd3 rm /etc/etcd/etcd.yaml
}

@test 'a bootstrap needs all members' {
  run -5 runbook 04-cluster --limit etcd1,etcd2
  [[ $output == *'A new cluster needs all of its members, but etcd3 would be missing'* ]]
  each sh -c '! ls -A /var/lib/etcd/*.etcd | grep .'
  run ! on etcd1 test -e /etc/etcd/etcd.yaml
  run ! on etcd1 systemctl is-active etcd
  run -2 runbook 06-tls --limit etcd1
}

@test "E5: data of another etcd blocks a bootstrap even with --adopt, and the advice migrates that data" {
  on etcd1 sh -c 'cat >/etc/systemd/system/etcd.service && systemctl daemon-reload && systemctl enable --now etcd' <<'END'
[Service]
Type=notify
Environment=ETCD_DATA_DIR=/srv/etcd
ExecStart=/opt/etcd/bin/etcd --name node1
[Install]
WantedBy=multi-user.target
END
  on etcd1 env ETCDCTL_API=3 /opt/etcd/bin/etcdctl put /theirs precious
  for book in 'all --yes' 02-unit 04-cluster; do
    # shellcheck disable=SC2086 # a name and its options
    run -5 runbook $book --adopt
    [[ $output == *'/srv/etcd holds the data of another etcd'*'of node1, version 3.'* ]]
    [[ $output == *'snapshot save'*'systemctl disable --now'*'all.ts'*'--adopt'*'--snapshot backups/old-etcd.db --foreign'* ]]
  done
  follow 'ssh|mkdir'
  runbook 02-unit --adopt --yes
  runbook 04-cluster
  each grep -q '^listen-client-urls: https:[^ ]*$' /etc/etcd/etcd.yaml
  run -2 runbook 09-restore --snapshot backups/old-etcd.db --confirm-cluster "$LAB"
  [[ $output == *'has no manifest'*'--foreign'* ]]
  runbook 09-restore --snapshot backups/old-etcd.db --foreign --confirm-cluster "$LAB"
  all_serve
  [ "$(ctl etcd3 get --prefix '' | xargs)" = '/theirs precious' ]
}

@test 'a run without the PKI folder exits with 5, and changes no certificate' {
  runbook all --yes # the tests from here on are about a cluster that lives
  before=$(serials)
  alter '/^    install:$/i\    pki: { directory: elsewhere }'
  for book in 05-pki all; do
    run -5 runbook "$book" --yes
    [[ $output == *'copy the directory from the machine that last changed this cluster'* ]]
  done
  [ ! -e "$ROOT/test/lab/elsewhere/e2e-refusals/client-ca.key" ]
  [ "$(serials)" = "$before" ]
}

@test 'a run exits with 5 if a member is missing from the inventory' {
  before=$(pids)
  alter '/^      etcd3:/d'
  run -5 runbook 04-cluster --yes --allow-downtime
  [[ $output == *'The cluster has a member etcd3 that the inventory does not list'* ]]
  [ "$(pids)" = "$before" ]
}

@test 'no member restarts while another is down, and the error explains the quorum' {
  fault kill etcd3
  before=$(MEMBERS="etcd1 etcd2" pids)
  setting 'config: { snapshot-count: 50001 }'
  run -3 runbook 04-cluster --yes
  run -5 runbook 04-cluster --yes --limit etcd1,etcd2
  [[ $output =~ Not\ restarting\ etcd[12]:\ etcd3\ is\ down,\ and\ without\ etcd[12]\ only\ 1\ of\ 3\ members\ would\ be\ left\ \(2\ needed\) ]]
  [ "$(MEMBERS="etcd1 etcd2" pids)" = "$before" ]
  fault start etcd3
}

@test 'an empty member of a running cluster starts only after its data is back' {
  on etcd3 systemctl stop etcd
  on etcd3 mv /var/lib/etcd/etcd3.etcd /var/lib/etcd/kept
  on etcd3 install -d -o etcd -g etcd -m 700 /var/lib/etcd/etcd3.etcd
  run -5 runbook 04-cluster --yes
  [[ $output == *'etcd3 has no data, but the cluster already exists on etcd1, etcd2'* ]]
  run ! on etcd3 systemctl is-active etcd
  on etcd3 sh -c 'rmdir /var/lib/etcd/etcd3.etcd && mv /var/lib/etcd/kept /var/lib/etcd/etcd3.etcd'
  runbook 04-cluster --yes
  all_serve
}
