#!/usr/bin/env bats
# Copies in real restic repositories. The host lb1 is the server, and is not in the cluster. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

TEXTFILES=/var/lib/prometheus/node-exporter

setup_file() {
  lab_up e2e-restic
  STORE=$(address lb1)
  export STORE SECRETS="$BATS_FILE_TMPDIR/my secrets" PKI=$ROOT/test/lab/pki/$LAB FETCHED=$ROOT/test/lab/backups/$LAB
  mkdir "$SECRETS"
  echo "hunter2 it's \$HOME" >"$SECRETS/restic"
  echo hunter2-pki >"$SECRETS/pki"
  echo hunter2-wrong >"$SECRETS/wrong"
  printf 'AWS_ACCESS_KEY_ID=lab\nAWS_SECRET_ACCESS_KEY=hunter2-s3\n' >"$SECRETS/s3"
  ssh-keygen -q -t ed25519 -N '' -f "$SECRETS/key"
  ssh-keyscan -t ed25519 "$STORE" >"$SECRETS/hosts"
  chmod 600 "$SECRETS"/*
  on lb1 sh -c 'useradd -m -p "*" store && mkdir ~store/.ssh && cat >~store/.ssh/authorized_keys' <"$SECRETS/key.pub"
  each mkdir -p $TEXTFILES
}

teardown_file() { lab_down; }

# The timer must not add backups to these tests.
elsewhere() { # KEYS
  alter '/loadBalancers:/,+1d'
  echo "    backup: { schedule: yearly, keepHourly: 1${1:+, elsewhere: { keepDaily: 1, $1 \}} }" >>"$INVENTORY"
}
use_sftp() { # PASSWORD_FILE
  elsewhere "repository: sftp:store@$STORE:etcd, passwordFile: $SECRETS/$1, identityFile: $SECRETS/key, \
knownHostsFile: $SECRETS/hosts, pki: { repository: sftp://store@$STORE:22/pki, passwordFile: $SECRETS/pki }"
}
restore() { runbook 09-restore --confirm-cluster "$LAB" "$@"; }
back_up() { on "$1" systemctl start etcd-backup etcd-backup-copy; }
copies() { on etcd1 /opt/etcd/libexec/etcd-backup-copy restic snapshots --json --tag "verified${1:+,$1}" | grep -o short_id | wc -l; }
lose_backups() { each sh -c 'rm -f /var/backups/etcd/*/*' && rm -rf "$FETCHED"; }
program() { (cd "$ROOT" && node test/lab/programs.ts "$@" | tail -n 1); }

@test 'G5: members copy their backups over SFTP at the same time, and no secret is shown' {
  use_sftp restic
  run -0 runbook all --yes --verbose
  [[ $output != *hunter2* ]]
  unchanged all
  ctl etcd1 put /kept plain-value
  each systemctl start etcd-backup --no-block
  each systemctl start etcd-backup-copy
  [ "$(copies)" = 4 ]
  each grep -E '^etcd_backup_last_copy_timestamp_seconds.* [0-9]{10}$' $TEXTFILES/etcd-backup-copy.prom
  [ "$(exposure etcd1 etcd-backup)" -le 12 ]
  [ "$(exposure etcd1 etcd-backup-copy)" -le 16 ]
  run -1 on lb1 grep -r -e plain-value -e 'PRIVATE KEY' /home/store
  run -1 grep -r hunter2 "$ROOT/test/lab/.runs"
  each sh -c '! journalctl | grep hunter2 && ! grep -r hunter2-pki /etc/etcd /opt/etcd/libexec'
}

@test 'G5: a wrong password is explained, and does not reach the members' {
  use_sftp wrong
  run -1 runbook 08-backup
  [[ $output == *'the password is wrong'* ]]
  use_sftp restic
  unchanged 08-backup
}

@test 'G5: while the server is unreachable, backups continue and status warns' {
  fault partition lb1
  run -1 runbook 08-backup --now
  [[ $output == *'the snapshot is at'*'Cannot use the restic repository'* ]]
  warns() { runbook status | grep 'The last copy to restic failed'; }
  eventually 30 warns
  unchanged 08-backup
  fault heal lb1
  runbook 08-backup --now
  run ! warns
}

@test 'a lock with a time in the future is named, and the printed command removes it' {
  use_sftp restic
  runbook all --yes
  # restic cannot write such a lock with this clock, so the test encrypts one with the key of the repository.
  on etcd1 /opt/etcd/libexec/etcd-backup-copy restic cat masterkey |
    "$ROOT/bin/zx" "$ROOT/test/e2e/backup/future-lock.ts" >"$BATS_TEST_TMPDIR/lock"
  on lb1 install -o store /dev/stdin "/home/store/etcd/locks/$(sha256sum <"$BATS_TEST_TMPDIR/lock" | cut -c -64)" <"$BATS_TEST_TMPDIR/lock"
  run -1 runbook 08-backup --now
  [[ $output == *'The repository is locked'* && $output != *' full'* ]]
  on etcd1 sh -ec "$(grep -o '/opt/.* restic unlock --remove-all' <<<"$output")"
  runbook 08-backup --now
}

@test 'G5: the keys and the CAs come back after the loss of all hosts and all local folders' {
  cas=$(cat "$PKI"/*-ca.* | sha256sum)
  each sh -c 'systemctl disable --now etcd-backup.timer etcd && dpkg -r restic
    rm -rf /etc/etcd /opt/etcd /var/lib/etcd* /var/backups/etcd /etc/systemd/system/etcd*; systemctl daemon-reload'
  rm -r "$PKI" "$FETCHED"
  for member in $MEMBERS; do fault partition "$member"; done
  run -0 runbook 09-restore --snapshot list
  [[ $output == *'latest is'*' restic '* ]]
  for member in $MEMBERS; do fault heal "$member"; done
  run ! runbook status
  [[ $output == *'--snapshot latest --set-up'* ]]
  run -5 runbook 04-cluster --yes
  [[ $output == *'there are backups in sftp:'* ]]
  restore --snapshot latest --set-up
  [ "$(ctl etcd3 get /kept --print-value-only)" = plain-value ]
  [ "$(cat "$PKI"/*-ca.* | sha256sum)" = "$cas" ]
  runbook all --yes
}

@test 'G5: --keys takes a deleted key from a copy' {
  lose_backups
  ctl etcd1 del /kept
  restore --keys / --yes
  [ "$(ctl etcd3 get /kept --print-value-only)" = plain-value ]
}

@test 'G5: old copies expire, but not the copies of the previous cluster' {
  member=$(each sh -c '[ ! -s /var/lib/etcd-backup-copy/copied ] || cat /etc/hostname')
  before=$(copies)
  on "$member" touch -d '2 days ago' /var/lib/etcd-backup-copy/pruned
  back_up "$member"
  [ "$(copies)" = "$before" ]
}

@test "G5: the guide's commands leave one copy of the previous cluster for each member" {
  guide() { grep "^/opt/.* restic $1" "$ROOT/docs/restic.md" | sed "s/=demo/=$LAB/; s/id=ID/${2-}/"; }
  # A closed pipe would kill restic before it removes its lock.
  snapshots=$(on etcd1 sh -c "$(guide snapshots)")
  old=$(grep -om 1 'id=[0-9a-f]*' <<<"$snapshots")
  current=$(($(copies) - $(copies "$old")))
  [ "$(copies "$old")" -gt 3 ]
  on etcd1 sh -ec "$(guide forget "$old")"
  [ "$(copies "$old") $(copies)" = "3 $((current + 3))" ]
}

@test 'G5: a damaged copy is not restored' {
  lose_backups
  before=$(pids)
  on lb1 find /home/store/etcd/data -type f -exec shred -x -n 1 {} +
  run -1 restore --snapshot latest
  [[ $output == *'damaged'*'--snapshot list'* ]]
  [ "$(pids)" = "$before" ]
  [ -z "$(ls "$FETCHED")" ]
}

@test "G5: Debian 13's restic copies to an S3 server, and restores from it" {
  needs_rclone
  on lb1 install /dev/stdin /usr/local/bin/rclone <"$(command -v rclone)"
  on lb1 systemd-run rclone serve s3 --addr :9000 --auth-key lab,hunter2-s3 /srv
  eventually 30 curl --noproxy '*' "http://$STORE:9000"
  newer=$(program restic trixie)
  for member in $MEMBERS; do on "$member" install /dev/stdin /usr/local/bin/restic <"$newer"; done
  PATH=${newer%/*}:$PATH
  elsewhere "repository: s3:http://$STORE:9000/etcd, passwordFile: $SECRETS/restic, environmentFile: $SECRETS/s3"
  lose_backups
  ctl etcd1 put /kept in-s3
  runbook 08-backup --now --yes
  each test ! -e /etc/etcd/restic/ssh-key
  name=$(basename "$FETCHED"/*.db)
  lose_backups
  ctl etcd1 del /kept
  restore --snapshot "$name"
  [ "$(ctl etcd3 get /kept --print-value-only)" = in-s3 ]
}

@test 'G5: without backup.elsewhere, the service and the credentials stay until the name is given' {
  elsewhere ''
  run -5 runbook all --yes
  [[ $output == *'Not ending the copies of the backups'* ]]
  each test -s /etc/etcd/restic/environment
  runbook 08-backup --confirm-cluster "$LAB"
  [ -z "$(each find /etc /opt /var/lib -name 'etcd-backup-copy*' -o -path /etc/etcd/restic)" ]
  unchanged all
}
