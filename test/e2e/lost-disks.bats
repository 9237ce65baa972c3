#!/usr/bin/env bats
# Members lose their disks. No empty cluster starts, and the printed commands recover the keys.
# The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-lost-disks --lbs 0
  runbook all --yes
  ctl etcd1 put /kept yes
  FIRST_ID=$(cluster_id)
  export FIRST_ID
}

teardown_file() {
  lab_down
}

cluster_id() { ctl etcd1 member list -w json | grep -o '"cluster_id":[0-9]*'; }
kept() { [ "$(ctl "$1" get /kept --print-value-only)" = yes ]; }

# etcd crashes, and systemd keeps restarting it.
lose_disk() {
  for host; do
    on "$host" sh -c 'systemctl kill -s KILL etcd; rm -rf /var/lib/etcd/*; date +%s >/root/lost-at'
  done
}

stays_empty() {
  for host; do
    # shellcheck disable=SC2016 # expands on the host
    eventually 30 on "$host" sh -c 'journalctl --since "@$(cat /root/lost-at)" | grep -q "Refusing to start etcd"'
    on "$host" test ! -e "/var/lib/etcd/$host.etcd/member"
  done
}

@test 'a member with an empty disk does not start at boot, and 11-members replaces it' {
  lose_disk etcd2
  run -5 runbook all --yes
  [[ $output == *'etcd2 has no data'*'11-members.ts'* && $output != *'03 Data directory'* ]]
  runbook 03-datadir
  fault restart etcd2
  stays_empty etcd2
  run -1 runbook status
  [[ $output == *'11-members.ts'* && $output != *'04-cluster.ts'* ]]
  runbook 11-members --yes
  kept etcd2
}

@test 'two empty members do not form a cluster, and the survivor restores the keys' {
  fault kill etcd3
  lose_disk etcd1 etcd2
  run -0 runbook 03-datadir --limit etcd1,etcd2
  [[ $output == *'first bring back etcd3'* ]]
  stays_empty etcd1 etcd2
  fault start etcd3
  eventually 30 on etcd3 true
  for book in status all 11-members; do
    run ! runbook "$book"
    echo "$output"
    [[ $output == *'09-restore.ts'*'--from-survivor'* ]]
  done
  runbook 09-restore --from-survivor --confirm-cluster "$LAB"
  kept etcd1
}

@test 'after all disks are lost, the chain refuses to bootstrap and the latest backup restores the keys' {
  on etcd1 systemctl start etcd-backup
  lose_disk etcd1 etcd2 etcd3
  run -5 runbook all --yes --confirm-cluster "$LAB"
  echo "$output"
  [[ $output == *'has existed before'*'09-restore.ts'*'--snapshot latest'* ]]
  stays_empty etcd1 etcd2 etcd3
  runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  kept etcd3
}

@test 'G1: one command sets up two new machines and restores the survivor' {
  lose_disk etcd1 etcd2
  for host in etcd1 etcd2; do
    on $host sh -c 'systemctl disable --now etcd; rm -rf /etc/etcd /opt/etcd /etc/systemd/system/etcd.service; systemctl daemon-reload'
  done
  advises_set_up() { runbook status | grep -e '--from-survivor --set-up'; }
  eventually 30 advises_set_up
  runbook 09-restore --from-survivor --set-up --confirm-cluster "$LAB"
  kept etcd1
  all_serve
}

@test 'rebuilt machines with their old data disks and other user IDs come back with all keys' {
  id=$(cluster_id)
  for pair in etcd1:777 etcd2:1 etcd3:33; do
    on "${pair%:*}" sh -ec "
      systemctl disable --now etcd
      systemctl stop 'etcd-backup*'
      rm -rf /etc/etcd /opt/etcd /etc/systemd/system/etcd* /var/backups/etcd
      systemctl daemon-reload
      chown -R --from=etcd ${pair#*:} /var/lib/etcd
      chown -R --from=:etcd :${pair#*:} /var/lib/etcd
      userdel etcd"
  done
  run -3 runbook status
  [[ $output == *'etcd1 does not answer'*'all.ts'* && $output != *'04-cluster.ts'* ]]
  runbook all --yes
  kept etcd1
  [ "$(cluster_id)" = "$id" ]
  unchanged all
}

@test '--new-cluster needs the cluster name, and the new cluster has its own ID' {
  lose_disk etcd1 etcd2 etcd3
  run -2 runbook all --yes --new-cluster
  runbook all --yes --new-cluster --confirm-cluster "$LAB"
  all_serve
  [ "$(cluster_id)" != "$FIRST_ID" ]
  unchanged all
}
