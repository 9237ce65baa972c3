#!/usr/bin/env bats
# The result of etcd-backup.service, as systemd and status see it.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-backup-service --lbs 0
  alter '/^    members:$/i\    backup: { copy: "cp $SNAPSHOT /srv/offsite/", schedule: yearly }'
  each mkdir -p /srv/offsite /var/lib/prometheus/node-exporter
  runbook all --yes
}

teardown_file() { lab_down; }

@test "a backup has the lowest priority, but its metrics do not wait for a busy host" {
  # Only the backup runs flock, and only the metrics run base64.
  for name in flock base64; do
    on etcd1 sh -c "cat >/usr/local/bin/$name && chmod +x /usr/local/bin/$name" <<END
#!/bin/sh
echo "\$(nice) \$(ionice)" >/srv/$name
exec /usr/bin/$name "\$@"
END
  done
  on etcd1 systemctl start etcd-backup
  run on etcd1 sh -c 'rm /usr/local/bin/flock /usr/local/bin/base64; cat /srv/flock /srv/base64'
  [[ ${lines[0]} == '19 idle' && ${lines[1]} == '0 best-effort'* ]]
}

@test "a backup.copy that works on no member fails status until one copy is good, and blocks no runbook" {
  each sh -c 'rm -r /srv/offsite && ! systemctl start etcd-backup'
  run -1 runbook status --quiet
  [[ $output == *'backup.copy works on no member'*'08-backup.ts'*'--now --limit etcd1'* ]]
  runbook all --yes
  run -1 runbook status
  on etcd1 mkdir /srv/offsite
  runbook 08-backup --now --limit etcd1
  runbook status --quiet
}

@test "status names the copy of backup.copy, and an inventory without that key does not end it" {
  rm -r "$ROOT/test/lab/backups/$LAB"
  run -0 runbook status
  [[ ${output//$'\n'/ } == *'A backup is off the members: by backup.copy'* ]]
  sed -i 's/copy: "[^"]*", //' "$INVENTORY"
  run -5 runbook all --yes
  [[ $output == *'Not ending the copies of the backups (backup.copy)'* ]]
  each grep -q /srv/offsite /opt/etcd/libexec/etcd-backup
  runbook 08-backup --confirm-cluster "$LAB"
  each grep -qx "COPY=''" /opt/etcd/libexec/etcd-backup
  unchanged all
}
