#!/usr/bin/env bats
# Members report a leader, but the cluster needs a repair. Each test follows the printed commands.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-quorum --lbs 0
  runbook all --yes
}

teardown_file() {
  lab_down
}

member_id() { ctl etcd1 member list | awk -F ', ' -v name="$1" '$3 == name { print $1 }'; }
lead() { on etcd1 /opt/etcd/bin/etcdctls move-leader "$(member_id "$1")"; }

# etcd1 and etcd2 return to an old copy, and elect a leader. etcd3 has a later term, so it wins the next election.
make_logs_conflict() {
  for host in etcd1 etcd2; do
    on "$host" sh -ec "systemctl stop etcd; cp -a /var/lib/etcd/$host.etcd /root/earlier; systemctl start etcd"
  done
  for host in etcd1 etcd2 etcd3 etcd1 etcd2 etcd3; do eventually 20 lead "$host"; done
  for n in $(seq 10); do ctl etcd3 put "/kept/$n" yes; done
  for host in etcd1 etcd2 etcd3; do on "$host" systemctl stop etcd; done
  for host in etcd1 etcd2; do
    on "$host" sh -ec "cd /var/lib/etcd; rm -r $host.etcd; mv /root/earlier $host.etcd; systemctl start etcd --no-block"
  done
  eventually 30 ctl etcd1 endpoint health
  on etcd3 systemctl start etcd --no-block
}

has_all_keys() {
  runbook status
  [ "$(ctl etcd2 get --prefix /kept/ --keys-only | grep -c kept)" = 10 ]
}

is_stalled() { ! ctl etcd1 endpoint health; }

@test 'the raft logs conflict, and the restore keeps the newest data' {
  make_logs_conflict
  eventually 30 is_stalled
  run -1 runbook status
  [[ $output == *'no quorum'*09-restore.ts*--from-survivor* && $output != *--replace* ]]
  runbook 09-restore --from-survivor --yes --confirm-cluster "$LAB"
  has_all_keys
}

@test 'a running member has lost its settings and certificates, and is replaced' {
  on etcd2 rm -r /etc/etcd
  run -1 runbook status
  [[ $output == *'etcd.yaml is missing'*'--replace etcd2'* ]]
  runbook 11-members --replace etcd2 --yes --confirm-cluster "$LAB"
  has_all_keys
}

@test 'all running members have lost their settings, and get them back without an outage' {
  each rm /etc/etcd/etcd.yaml
  run -1 runbook status
  [[ $output == *04-cluster.ts* ]]
  runbook 04-cluster --yes
  has_all_keys
}
