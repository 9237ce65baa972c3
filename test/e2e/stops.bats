#!/usr/bin/env bats
# What a stop of etcd would harm: Patroni, and the programs on the members' machines.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/cluster.bash

setup_file() { cluster_up; }
teardown_file() { lab_down; }

@test "a Patroni in any namespace stops a restart, also among many other keys" {
  on etcd1 bash -lc 'head -c 1000000 /dev/urandom >/tmp/value; for n in $(seq 120); do etcdctl put /data/$n/blob </tmp/value || exit; done'
  for key in config initialize leader; do etcdctls etcd1 put "/data/5/pg/main/$key" '{}'; done
  etcdctls etcd1 put /data/5/pg/main/members/a '{"version":"3.0.2"}'
  run -0 runbook status
  [[ $output == *'Patroni 3.0.2 (/data/5/pg/main/) can demote'* ]]
  run runbook 04-cluster --restart --yes
  [[ $output == *'(/data/5/pg/main/) can demote'* ]]

  etcdctls etcd1 del --prefix /data/
  run -0 runbook status
  [[ $output != *Patroni* ]]
}
