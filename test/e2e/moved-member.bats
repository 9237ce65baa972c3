#!/usr/bin/env bats
# One member gets a new address. Packets to its old address vanish, as they do behind a router.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-moved-member
  # Each heartbeat is an attempt to connect. The attempts then end far apart, also on a busy machine.
  setting 'config: { heartbeat-interval: 1000, election-timeout: 5000 }'
  runbook all --yes
}
teardown_file() { lab_down; }

@test "F3: a member whose old address is silent moves, and its peers count it as connected" {
  old=$(address etcd2)
  new=${old%.*}.52
  as_root etcd2 systemctl stop etcd
  for peer in etcd1 etcd3; do
    as_root $peer ip neighbour replace "$old" lladdr 02:00:00:00:00:01 dev eth0 nud permanent
  done
  as_root etcd2 sh -c "ip address del $old/24 dev eth0 && ip address add $new/24 dev eth0"
  sed -n "s/^$old /$new /p" "$LAB_KEYS/known_hosts" >>"$LAB_KEYS/known_hosts"
  sed -i "s/: $old\$/: $new/" "$INVENTORY"
  sed -i "s/ $old\$/ $new/" "$LAB_KEYS/config"
  run -0 runbook 11-members --yes
  # The leader's last attempts at the old address have timed out by then.
  sleep 7
  for peer in etcd1 etcd3; do
    [ "$(on $peer curl -s 127.0.0.1:2381/metrics | grep -c '^etcd_network_active_peers.* 1$')" = 2 ]
  done
  unchanged all
}
