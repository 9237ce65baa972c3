#!/usr/bin/env bats
# The trials of failover.bats, with the HAProxy of Debian 13.

# bats file_tags=thorough
load cluster/include.bash

include failover.bats

image() { echo trixie; }

@test "H7: the load balancers ran the HAProxy of Debian 13" {
  for balancer in lb1 lb2; do [[ $(on $balancer /usr/sbin/haproxy -v) == 'HAProxy version 3.0.'* ]]; done
}
