#!/usr/bin/env bats
# Ordinary accidents with the directories and the disks of the data and the log.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-data-disks --lbs 0
  setting 'walBase: /mnt/wal'
  each mkdir /mnt/wal
  runbook all --yes
  ctl etcd1 put /before yes
  on etcd2 sh -c 'systemctl stop etcd && cp -a /mnt/wal /mnt/old && mount -t tmpfs -o size=500m,nr_inodes=2000 none /mnt/wal &&
    cp -a /mnt/old/. /mnt/wal && systemctl start etcd'
}

teardown_file() { lab_down; }

# all_crashed PIDS: no member has the process of before
all_crashed() { ! pids | grep -Fx "$1"; }

@test "A5: all members serve again after a chmod 700 on the parents of their data and their log" {
  before=$(pids)
  each chmod 700 /var/lib/etcd /mnt/wal
  eventually 90 all_crashed "$before"
  eventually 60 all_serve
  [ "$(ctl etcd3 get /before --print-value-only)" = yes ]
  unchanged all
}

@test "A5: with another group too, status advises the repair, and a restore refuses" {
  runbook 08-backup --now
  before=$(pids)
  each sh -c 'chgrp root /var/lib/etcd && chmod 700 /var/lib/etcd'
  eventually 90 all_crashed "$before"
  run -5 runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  [[ $output == *'cannot enter /var/lib/etcd'* ]]
  run -3 runbook status
  [[ $output == *'cannot enter /var/lib/etcd'* ]]
  [[ $(printed '\S*(npx )?zx ' | head -n 1) == *03-datadir.ts* ]]
  runbook 03-datadir
  eventually 60 all_serve
  [ "$(ctl etcd3 get /before --print-value-only)" = yes ]
}

@test "another program keeps its access to a parent that it shares with etcd" {
  can_enter() { on etcd1 runuser -u www-data -- test -x /mnt/wal/site; }
  on etcd1 sh -c 'install -d -o www-data /mnt/wal/site && chmod 711 /mnt/wal && chgrp root /mnt/wal'
  unchanged 03-datadir
  can_enter

  on etcd1 sh -c 'chgrp www-data /mnt/wal && chmod 700 /mnt/wal && ! systemctl restart etcd'
  run ! can_enter

  on etcd1 chmod 750 /mnt/wal
  run -5 runbook 03-datadir
  follow 'ssh .*chmod o\+x'
  eventually 60 all_serve
  unchanged 03-datadir
  can_enter
}

@test "status fails for a log disk that is full" {
  # shellcheck disable=SC2016 # expands over there
  on etcd2 sh -c 'fallocate -l $(($(df -B 1 --output=avail /mnt/wal | tail -n 1) - 1000000)) /mnt/wal/ballast'
  run runbook status
  on etcd2 rm /mnt/wal/ballast
  [[ $status = 1 && $output == *"etcd's WAL on etcd2 is 100 % full"* ]]
}

@test "a member without free inodes is not restarted, until it has 100" {
  # shellcheck disable=SC2016 # expands over there
  on etcd2 sh -c 'mkdir /mnt/wal/small && cd /mnt/wal/small && ! seq 2000 | xargs touch 2>/dev/null'
  before=$(pids)
  run -5 runbook 04-cluster --restart --limit etcd2 --yes
  [[ $output == *'0 inodes free for the WAL'* && $(pids) = "$before" ]]
  run -1 runbook status
  [[ $output == *'0 inodes free for the WAL'* ]]
  on etcd2 sh -c 'cd /mnt/wal/small && seq 100 | xargs rm'
  runbook status
  runbook 04-cluster --restart --limit etcd2 --yes
  on etcd2 rm -r /mnt/wal/small
  all_serve
}

@test "D1: a leftover etcd-server package is held, and its purge keeps the data" {
  on etcd1 sh -c 'apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o Dpkg::Options::=--force-confold install etcd-server'
  eventually 90 all_serve
  run -0 runbook 01-install
  run -0 runbook 01-install --dry-run
  run ! on etcd1 apt-get -y purge etcd-server
  on etcd1 sh -c 'apt-get -qq -y --allow-change-held-packages purge etcd-server'
  on etcd1 sh -c 'test -e /var/lib/etcd/etcd1.etcd/member && id etcd'
  run -0 runbook all --yes
  eventually 60 all_serve
}
