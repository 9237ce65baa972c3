#!/usr/bin/env bats
# Replays docs/everyday.md from top to bottom: its files, its edits, its commands and its output. The tests build on one another.
# lb1 is the machine of the application, lb2 is the S3 server, and etcd4 is the new machine.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load cluster/replay.bash
load cluster/sections.bash

setup_file() {
  export TO=${ETCD_RUNBOOKS_ETCD:-3.5.16}
  FROM=$(minor_before "$TO") || FROM=$TO
  lab_up e2e-everyday --etcd "$FROM" --members 4 --lbs 2 --user admin
  NET=$(address etcd1 | cut -d. -f1-3)
  export FROM NET
  mkdir "$BATS_FILE_TMPDIR/etcd" && cd "$BATS_FILE_TMPDIR/etcd" || return
  npm install --silent --prefer-offline "../$(npm pack --silent --pack-destination .. "$ROOT")"
}
teardown_file() { lab_down; }

setup() {
  [ ! -e "$BATS_FILE_TMPDIR/failed" ] || skip 'an earlier step failed'
  cd "$BATS_FILE_TMPDIR/etcd" || return
  SINCE=$(date +%s)
}
teardown() { [ "${BATS_TEST_COMPLETED-}" ] || touch "$BATS_FILE_TMPDIR/failed"; }

# The list of backups names restic only if a copy has finished.
in_lab() {
  sed -E "s/10\.0\.0\.4([12])/$NET.10\1/g; s/10\.0\.0\./$NET./g; s,s3\.example\.com,http://$NET.102:9000,g
    s/3\.6\.18/$FROM/g; s/3\.7\.5/$TO/g; s/main-etcd2-[0-9TZ]+\.db/${BACKUP-&}/; s/, restic /… /
    s,^ssh ,ssh -F /dev/null -i $LAB_KEYS/id_ed25519 -o UserKnownHostsFile=$LAB_KEYS/known_hosts ,"
}

# The lab has its own ssh keys and releases. An hourly backup would change what `latest` means.
lab_inventory() {
  sed "/^    ssh:/a\\      identityFile: $LAB_KEYS/id_ed25519\\n      knownHostsFile: $LAB_KEYS/known_hosts
    /^    etcd:/a\\$(grep '^      sha256:' "$INVENTORY")
    /^    etcd:/i\\    install: { from: mirror, url: 'http://$NET.1:8000/etcd' }
    /^    backup:/d; s/^      elsewhere:/    backup:\\n      schedule: yearly\\n&/" |
    awk '1; /^    backup:/ { found = 1 } END { if (!found) print "    backup: { schedule: yearly }" }'
}

task() { replay_section docs/everyday.md "$1"; }
admin() { as_root etcd1 /opt/etcd/bin/etcdctls "$@"; }
back_up() { for member; do as_root "$member" systemctl start etcd-backup; done; }

billing_log() { as_root lb1 journalctl -o cat -u billing --since "@$1"; }
billing_wrote_since() { billing_log "$1" | grep -x OK; }

# billing_restarted TIMES: during this test. It must also write again
billing_restarted() {
  eventually 30 billing_wrote_since "$(($(date +%s) + 1))"
  echo "# billing: $(billing_log "$SINCE" | grep -cx OK) writes, $(billing_log "$SINCE" | grep -c ^Error) failed" >&3
  [ "$(billing_log "$SINCE" | grep -c '^Started ')" = "$1" ]
}

# without_restart COMMAND…: no member restarts
without_restart() {
  local before
  before=$(pids)
  "$@"
  [ "$(pids)" = "$before" ]
}

@test 'the example is set up, and status checks it' {
  task 'The example'
  on_terminal 'npx zx runbooks/all.ts'
  task 'Check the cluster'
}

@test 'a service writes with its delivered files, and only below its prefix' {
  as_root lb1 useradd --system billing
  on etcd1 cat /opt/etcd/bin/etcdctl | on lb1 sudo install /dev/stdin /usr/local/bin/etcdctl
  without_restart task 'Let an application in'
  billing_restarted 1
  run -1 as_root lb1 bash -c '. /etc/billing/etcd/etcdctl.env && etcdctl put /other x'
  [[ $output == *'permission denied'* ]]
}

@test 'a setting changes' {
  task 'Change a setting'
  billing_restarted 0
}

@test 'etcd is upgraded' {
  [ "$FROM" != "$TO" ] || skip "needs a release in test/lab/mirror that can be upgraded to $TO"
  wanted "$TO"
  task 'Upgrade etcd'
  [ "$(admin endpoint status | grep -c ", $TO, ")" = 3 ]
  billing_restarted 0
}

@test 'the machines reboot' {
  task 'Reboot the machines'
  billing_restarted 0
}

@test 'a backup is taken now' {
  without_restart task 'Take a backup now'
  billing_restarted 0
}

@test 'the backups and the CAs are copied to S3' {
  needs_rclone
  on lb2 sudo install /dev/stdin /usr/local/bin/rclone <"$(command -v rclone)"
  on lb2 sudo systemd-run rclone serve s3 --addr :9000 --auth-key YOUR-KEY-ID,YOUR-SECRET-KEY --auth-key SECOND-KEY-ID,SECOND-SECRET-KEY /srv
  eventually 30 curl --noproxy '*' "http://$NET.102:9000"
  without_restart task 'Copy the backups to S3'
  run -1 as_root etcd1 grep -r SECOND /etc/etcd
  for bucket in etcd etcd-pki; do [ -n "$(as_root lb2 ls /srv/$bucket/snapshots)" ]; done
  billing_restarted 0
}

@test 'deleted keys come back' {
  for number in 1 2 3; do admin put /billing/invoices/$number paid; done
  back_up etcd1
  admin del --prefix /billing/invoices/
  without_restart task 'Bring deleted keys back'
  [ "$(admin get /billing/invoices/3 --print-value-only)" = paid ]
  billing_restarted 0
}

@test 'a backup is restored while the cluster serves' {
  back_up etcd2
  BACKUP=$(as_root etcd2 ls /var/backups/etcd/main | grep '\.db$' | tail -n 1)
  admin put /billing/invoices/3 wrong
  task "Restore last night's backup"
  [ "$(admin get /billing/invoices/3 --print-value-only)" = paid ]
  billing_restarted 1
}

@test 'a new machine replaces a dead member' {
  fault kill etcd3
  MEMBERS='etcd1 etcd2' without_restart task 'Replace a member'
  as_root lb1 grep -F "$NET.14:2379" /etc/billing/etcd/etcdctl.env
  billing_restarted 1
}

@test 'a leaked key is revoked' {
  as_root lb1 cp -a /etc/billing/etcd /root/leaked
  MEMBERS='etcd1 etcd2 etcd4' without_restart task 'A key has leaked'
  run -1 as_root lb1 bash -c '. <(sed s,/etc/billing/etcd,/root/leaked, /root/leaked/etcdctl.env) && etcdctl get /billing/alive'
  [[ $output == *'deadline exceeded'* ]]
  billing_restarted 1
}

@test 'after two lost disks, the survivor restores the cluster, as docs/restore.md shows' {
  on_terminal 'npx zx runbooks/09-restore.ts --rehearse'
  for machine in etcd2 etcd4; do as_root $machine sh -c 'systemctl stop etcd && rm -r /var/lib/etcd/*.etcd'; done
  on_terminal 'exits_with 1 npx zx runbooks/status.ts'
  on_terminal 'npx zx runbooks/09-restore.ts --from-survivor'
  billing_restarted 1
  shows_transcript docs/restore.md
}

@test 'an application is removed, and its keys stay' {
  task 'Remove an application'
  run -1 as_root lb1 bash -c '. /etc/billing/etcd/etcdctl.env && etcdctl get /billing/alive'
  [ "$(admin get /billing/invoices/3 --print-value-only)" = paid ]
}

@test 'the first examples of docs/nodes.md and docs/clients.md work' {
  as_root lb2 useradd --system billing
  for file in /usr/local/bin/etcdctl /etc/systemd/system/billing.service; do on lb1 cat $file | on lb2 sudo install /dev/stdin $file; done
  with_access() { sed '/^    access:/d' "$BATS_FILE_TMPDIR/page.yaml" | cat - <(ONLY_YAML=yes page_commands "$@") | in_lab | lab_inventory >hosts.yaml; }
  with_access docs/nodes.md 'List the nodes'
  on_terminal 'npx zx runbooks/all.ts'
  as_root lb2 systemctl start billing
  on_terminal 'npx zx runbooks/13-client-access.ts --revoke billing'
  with_access docs/clients.md 'Connect a client'
  on_terminal 'npx zx runbooks/all.ts'
  on_terminal 'npx zx runbooks/13-client-access.ts --new-password reports'
  for page in nodes clients; do shows_transcript docs/$page.md; done
}
