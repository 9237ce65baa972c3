#!/usr/bin/env bats
# The backups are on a mount that never answers, like a lost NFS server. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-hanging-share --lbs 0
  backups_in /mnt/share/etcd
  runbook all --yes
  ctl etcd1 put /before yes
  runbook 08-backup --now
  # A FUSE mount whose program reads no request.
  each sh -c '[ -e /dev/fuse ] || mknod /dev/fuse c 10 229'
  each systemd-run -q --unit hang sh -c \
    'exec 3<>/dev/fuse; mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other hang /mnt/share; exec sleep infinity'
  eventually 10 each grep '^hang /mnt/share ' /proc/mounts
}

teardown_file() { lab_down; }

backups_in() { alter "/^    members:\$/i\\    backup: { directory: $1 }"; }

@test "status names a share that hangs, and still checks the other disks" {
  on etcd3 sh -c 'mkdir /run/old && cp -a /etc/etcd/. /run/old && mount -t tmpfs -o size=5m none /etc/etcd && cp -a /run/old/. /etc/etcd'
  run runbook status
  on etcd3 umount /etc/etcd
  [[ $output == *'/mnt/share/etcd/e2e-hanging-share gives no answer on etcd1'* ]]
  [[ $output == *'free for the settings'* && $output != *'no good backup'* ]]
}

@test "F2: a member is replaced while the share hangs, but not with its data in memory" {
  on etcd3 sh -c 'systemctl stop etcd && mount -t tmpfs -o mode=710,gid=$(id -g etcd) none /var/lib/etcd'
  run -5 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output == *'in memory'* ]]
  on etcd3 umount /var/lib/etcd
  runbook 11-members --replace etcd3 --confirm-cluster "$LAB"
  all_serve
}

@test "a snapshot is restored while the share hangs" {
  snapshots=("$ROOT/test/lab/backups/$LAB"/*.db)
  ctl etcd1 del /before
  runbook 09-restore --snapshot "${snapshots[0]}" --confirm-cluster "$LAB"
  [ "$(ctl etcd2 get /before --print-value-only)" = yes ]
}

@test "a backup that waits for the share stops within 15 s" {
  # ExecStopPost reads the share only if node_exporter's directory exists.
  on etcd1 mkdir -p /var/lib/prometheus/node-exporter
  on etcd1 systemctl start --no-block etcd-backup
  eventually 10 on etcd1 sh -c 'systemctl is-active etcd-backup | grep activating'
  on etcd1 timeout 15 systemctl stop etcd-backup
}

@test "the advice for a lost share ends with a new backup, also if a backup already waits for the share" {
  each systemctl start --no-block etcd-backup
  run -0 runbook status
  [ "$(each systemctl show -p ActiveState --value etcd-backup | sort -u)" = activating ]
  follow 'ssh .*systemctl stop'
  backups_in /srv/backups
  run -0 runbook 09-restore --snapshot list
  [[ $output == *'gives no answer, so a newer backup may be left out'* ]]
  runbook 08-backup
  each systemctl is-active etcd-backup.timer
  run -0 runbook status
  [[ $output == *test-restored* && $output != *'no answer'* ]]
  runbook 08-backup --now
  unchanged all
}

@test "no empty cluster starts while the share hangs" {
  each sh -c 'systemctl stop etcd && mv /var/lib/etcd/* /etc/etcd/etcd.yaml /root'
  forget_cluster
  backups_in /mnt/share/etcd
  run -5 runbook 04-cluster --yes
  [[ $output == *'gives no answer'*'no empty member was started'* ]]
}
