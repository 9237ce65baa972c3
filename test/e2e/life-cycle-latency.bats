#!/usr/bin/env bats
# The life cycle with 150 ms between the members, and 75 ms to the operator and the clients.

# bats file_tags=thorough
load cluster/include.bash
load network/delay.bash

@test "a round trip between any two members takes 150 ms, and they run with the timeouts for it" {
  is_delayed etcd1 etcd2
  is_delayed etcd2 etcd3
  is_delayed etcd3 etcd1
  each grep -x 'election-timeout: 2000' /etc/etcd/etcd.yaml
}

@test "status counts a distant member that serves without sshd" {
  as_root etcd3 systemctl stop ssh
  run runbook status
  as_root etcd3 systemctl start ssh
  [[ $output == *"etcd3 can't be reached over ssh"* && $output == *'3 of 3 members serve'* ]]
}

include life-cycle.bats

create_lab() { lab_up "$@" --round-trip "$ROUND_TRIP"; }
adapt_lab() { use_site_timeouts; }
