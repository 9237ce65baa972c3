#!/usr/bin/env bats
# Behind a firewall, new machines replace machines that still run. At first, lb1 is on the machine of etcd3.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-swaps --members 6 --lbs 2
  NET=$(address etcd1 | cut -d. -f1-3)
  export NET
  sed -i "/^      etcd[456]:/d; s/^      lb1: .*/      lb1: $NET.13/" "$INVENTORY"
  printf '    %s\n' "virtualAddress: $NET.200" 'haproxy: { port: 2479 }' 'firewall: nftables' >>"$INVENTORY"
  runbook all --yes --confirm-cluster "$LAB"
}
teardown_file() { lab_down; }

holders() { for host in etcd3 etcd4 lb2; do on "$host" ip -o address show to "$NET.200"; done | wc -l; }

@test "after the swap of a shared machine, one machine holds the virtual IP, and the run names the old HAProxy" {
  sed -i "s/^      etcd3: .*/      etcd4: $NET.14/; s/^      lb1: .*/      lb1: $NET.14/" "$INVENTORY"
  run -0 runbook 11-members --yes --confirm-cluster "$LAB"
  sleep 3 # longer than keepalived waits for a peer
  [ "$(holders)" = 1 ]
  [[ $output == *'former load balancer still runs'*'Next: '*'07-haproxy.ts'* ]]
  runbook 07-haproxy --yes
  unchanged all
}

@test "F1: two new members replace the first two members in one run" {
  sed -i "s/^      etcd1: .*/      etcd5: $NET.15/; s/^      etcd2: .*/      etcd6: $NET.16/" "$INVENTORY"
  runbook 11-members --yes --confirm-cluster "$LAB"
  [ "$(ctl etcd4 member list | cut -d, -f3 | sort | xargs)" = 'etcd4 etcd5 etcd6' ]
  unchanged all
}
