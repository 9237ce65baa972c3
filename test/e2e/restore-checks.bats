#!/usr/bin/env bats
# A restore names what is in its way before it stops a member, and its advice works. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-restore-checks
  sed -i 's/^    etcd:/    backup: { schedule: yearly, directory: \/srv\/old }\n&/' "$INVENTORY"
  runbook all --yes
}

teardown_file() { lab_down; }

restore() { runbook 09-restore --confirm-cluster "$LAB" "$@"; }
use_directory() { sed -i "s|directory: /srv/[a-z]*|directory: $1|" "$INVENTORY"; }
lose_data() { for host; do on "$host" sh -c 'systemctl stop etcd && rm -r /var/lib/etcd/*.etcd/member'; done; }
has_key() { [ "$(ctl etcd2 get "$1" --print-value-only)" = yes ]; }

@test "an inventory with an old backup directory is refused, and the advised directory has the keys" {
  ctl etcd1 put /1 yes
  use_directory /srv/new
  runbook 08-backup --yes
  use_directory /srv/old
  run -5 runbook 08-backup --yes
  lose_data etcd1 etcd2 etcd3
  run runbook status
  [[ $output == *'set backup.directory to /srv/new'*'09-restore'* ]]
  run -5 restore --snapshot latest
  [[ $output == *'set backup.directory to /srv/new'* ]]
  use_directory /srv/new
  restore --snapshot latest
  has_key /1
}

@test "a snapshot with an empty manifest is named, and can be restored" {
  ctl etcd1 put /2 yes
  on etcd1 systemctl start etcd-backup
  snapshot=$(on etcd1 sh -c 'ls /srv/new/*/*.db | tail -n 1')
  on etcd1 truncate -s 0 "${snapshot%db}json"
  lose_data etcd1 etcd2 etcd3
  run runbook status
  [[ $output == *"no valid manifest for ${snapshot##*/}"* ]]
  run -10 runbook 09-restore --snapshot latest --again --dry-run
  [[ $output == *"no valid manifest for ${snapshot##*/}"*'--snapshot FILE --foreign'* ]]
  on etcd1 cat "$snapshot" >"$BATS_TEST_TMPDIR/newest.db"
  restore --snapshot "$BATS_TEST_TMPDIR/newest.db" --foreign
  has_key /2
}

@test "without quorum, the advice repairs a damaged program and damaged TLS files" {
  ctl etcd1 put /3 yes
  lose_data etcd2 etcd3
  on etcd2 sh -c 'truncate -s 0 /opt/etcd/3*/etcd'
  run -5 restore --from-survivor
  follow '.*01-install'
  on etcd1 truncate -s 0 /etc/etcd/ssl/revoked.crl
  on etcd3 truncate -s 0 /etc/etcd/ssl/peer/tls.key
  on etcd2 rm /etc/etcd/ssl/peer-ca.crt
  run -5 restore --from-survivor
  follow 'ssh|.*05-pki'
  on etcd3 chown root /etc/etcd/ssl/peer/tls.key
  run -5 restore --from-survivor
  [[ $output == *'etcd3 is not ready for a restore: the user etcd cannot read /etc/etcd/ssl/peer/tls.key'* ]]
  on etcd3 chown etcd /etc/etcd/ssl/peer/tls.key
  on etcd1 systemctl is-active etcd
}

@test "with expired CAs the survivor keeps running, and the advised rotation needs no quorum" {
  (cd "$ROOT" && node test/e2e/pki/expire-cas.ts "$INVENTORY")
  for host in etcd1 etcd2 etcd3; do
    for file in client-ca.crt peer-ca.crt; do
      on "$host" tee "/etc/etcd/ssl/$file" <"$ROOT/test/lab/pki/$LAB/$file" >/dev/null
    done
    on "$host" systemctl restart etcd --no-block
  done
  on lb1 tee /etc/haproxy/etcd/client-ca.crt <"$ROOT/test/lab/pki/$LAB/client-ca.crt" >/dev/null
  run -5 restore --from-survivor
  [[ $output == *'which expired on'*'12-rotate-certificates'* ]]
  eventually 30 on etcd1 pidof etcd
  runbook 12-rotate-certificates --yes
  restore --from-survivor
  has_key /3
  eventually 60 runbook status
}
