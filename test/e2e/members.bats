#!/usr/bin/env bats
# Members are added, removed, replaced and moved while clients write. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/writer.bash

setup_file() {
  lab_up e2e-members --members 1 --second-nic
  runbook all --yes
}

teardown_file() {
  stop_writing
  lab_down
}

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

voters() { etcdctls etcd1 member list | grep -c ', started, .*, false$'; }
balanced() { on lb1 grep -c '^    server etcd' /etc/haproxy/haproxy.cfg; }

# grown SIZE: grows the lab and the inventory to this size
grown() { lab up --name "$LAB" --members "$1"; }

# members: runs 11 under load, and checks for lost writes and long gaps
members() {
  start_writing
  run -0 runbook 11-members --yes "$@"
  nothing_lost
  gap_within 1000
}

@test "F1: a cluster grows from one member to three, and HAProxy gets the new members" {
  etcdctls etcd1 put /first yes
  grown 3
  run -10 runbook 11-members --dry-run
  [[ $output == *'etcd2'*'joins'*'etcd3'*'joins'* ]]
  run -5 runbook all --yes
  [[ $output == *'zx runbooks/11-members.ts'* ]]
  members
  [ "$(voters)" = 3 ]
  [ "$(balanced)" = 3 ]
  [ "$(ctl etcd3 get /first --print-value-only)" = yes ]
  unchanged all
  unchanged 11-members
}

@test "F1: growing to five members resumes after a kill" {
  grown 5
  start_writing
  begin 11-members --yes
  eventually 120 happened '"phase":"begin".*"step":"Add etcd4'
  kill_run
  run -0 runbook 11-members --yes --wait 2m
  nothing_lost
  [ "$(voters)" = 5 ]
  unchanged all
}

@test "F1: members that are removed from the inventory leave, and keep their data" {
  alter '/^      etcd[45]:/d'
  run -2 runbook 11-members --yes
  [[ $output == *"$LAB"* ]]
  members --confirm-cluster "$LAB"
  [ "$(voters)" = 3 ]
  [ "$(balanced)" = 3 ]
  for host in etcd4 etcd5; do
    run ! on "$host" systemctl is-active etcd
    run ! on "$host" systemctl is-enabled etcd
    on "$host" sh -c 'ls -d /var/lib/etcd/*.etcd.before-*/member'
  done
  unchanged all
}

@test "F2: one command replaces a lost machine, without a member ID" {
  etcdctls etcd1 put /burnt yes
  spare=$(sed -n 's/^      etcd4: //p' "$BATS_FILE_TMPDIR/inventory")
  fault kill etcd2
  alter "/^      etcd[45]:/d; s/^      etcd2: .*/      etcd2: $spare/"
  run -0 runbook 11-members --yes
  [[ $output == *'etcd2'*'is replaced'* ]]
  [ "$(voters)" = 3 ]
  [ "$(ctl etcd4 get /burnt --print-value-only)" = yes ]
  unchanged all
}

@test "F3: a member with a new address updates its peer URL, and keeps its data" {
  id() { etcdctls etcd1 member list | awk -F ', ' '$3 == "etcd3" { print $1 }'; }
  before=$(id) old=$(address etcd3)
  new=${old/10.213./10.212.}
  sed -n "s/^$old /$new /p" "$LAB_KEYS/known_hosts" >>"$LAB_KEYS/known_hosts"
  sed -i "s/^      etcd3: .*/      etcd3: $new/" "$INVENTORY"
  run -0 runbook status
  [[ $output == *"etcd3 has the new address $new"*11-members.ts* ]]
  run -5 runbook 04-cluster --yes
  [[ $output == *'does not cover its new address'*11-members.ts* ]]

  # The peers reach the new network from their second addresses, which only the operator may add to a certificate.
  run -5 runbook 11-members --yes
  [[ $output == *'addresses: [10.212.'* ]]
  sed -i -E 's/^(      etcd[12]): 10\.213\.(.*)/\1: { address: 10.213.\2, addresses: [10.212.\2] }/' "$INVENTORY"
  run -5 runbook 15-monitoring --yes
  [[ $output == *'does not cover its new address'*11-members.ts* ]]
  run -0 runbook 11-members --yes
  [[ $output == *'etcd3'*'moves'* ]]
  [ "$(id)" = "$before" ]
  etcdctls etcd1 member list | grep ", etcd3, https://$new:2380,"
  unchanged all
}
