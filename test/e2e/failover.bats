#!/usr/bin/env bats
# A client with default settings connects once through the virtual IP. Each trial renews the certificates, and then one machine fails.
# The cluster has a firewall and authentication, like examples/production.yaml.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/default-client.bash

# failover-trixie.bats replaces this function.
image() { echo bookworm; }

setup_file() {
  lab_up "e2e-failover-$(image)" --lbs 2 --image "$(image)"
  NET=$(address etcd1 | cut -d. -f1-3)
  export VIRTUAL=$NET.200 ENDPOINT=https://$NET.200:2379 FOLDER=$ROOT/test/lab/pki/$LAB/access/billing
  cat >>"$INVENTORY" <<END
    virtualAddress: $VIRTUAL
    firewall: { tool: nftables, clients: [$NET.1] }
    access: { billing: /billing/ }
END
  runbook all --yes --confirm-cluster "$LAB"
  start_default_client "$FOLDER"
}

teardown_file() {
  stop_default_client
  lab_down
}

# A test sets REPAIR to the command that ends its fault.
teardown() {
  for watcher in plain keepalive; do CLIENT=$watcher stop_default_client; done
  [ -z "${REPAIR-}" ] || { "${REPAIR[@]}" && eventually 90 runbook status; }
}

holder() {
  local balancer
  for balancer in lb1 lb2; do [ -z "$(on $balancer ip -o address show to "$VIRTUAL")" ] || echo $balancer; done
}

client_member() { etcdctls etcd1 member list | awk -F', ' -v id="$(client_member_id)" '$1 == id { print $3 }'; }

# A renewal reloads HAProxy. After a reload, open connections may lack health checks for a minute.
renew_and_wait() {
  local since
  since=$(now_ms)
  runbook 12-rotate-certificates --yes
  sleep 60
  echo "# renewal: $(client_cost "$since")" >&3
  logged_since wrote "$(($(now_ms) - 5000))"
}

# The loss of the leader causes the longest pause. Only through a follower can a lease expire, because a new leader extends all leases.
lead() { etcdctls "$1" move-leader "$(ctl "$1" endpoint status | awk -F', ' '{ print $2 }')"; }
follow_another() { if [ "$1" = etcd1 ]; then lead etcd2; else lead etcd1; fi; }

# survives COMMAND…: causes the fault, which lasts until the end of the test
survives() {
  local since
  # A transfer of the leadership can delay a write.
  eventually 30 logged_since wrote "$(now_ms)"
  since=$(now_ms)
  "$@"
  default_client_works
  echo "# $BATS_TEST_DESCRIPTION: $(client_cost "$since")" >&3
  [ "$(longest_pause "$since")" -le 15000 ]
}

# The lab disconnects the host before it kills the processes, so no FIN or RST leaves the host.
loses_power() {
  REPAIR=(fault start "$1")
  fault kill "$1"
}

# The load balancers still reach the member.
is_cut_off() {
  REPAIR=(on "$1" nft delete table inet cut)
  on "$1" nft -f - <<END
table inet cut {
  chain input { type filter hook input priority -10; tcp dport 2380 drop; tcp sport 2380 drop; }
  chain output { type filter hook output priority -10; tcp dport 2380 drop; tcp sport 2380 drop; }
}
END
}

# The kernel still acknowledges each packet.
freezes() {
  REPAIR=(on "$1" systemctl kill -s CONT etcd)
  on "$1" systemctl kill -s STOP etcd
}

@test "H7: after a renewal, the client survives a power loss of its member, the leader" {
  renew_and_wait
  member=$(client_member)
  lead "$member"
  survives loses_power "$member"
}

@test "H7: after a renewal, the client survives when its member, a follower, is cut off from its peers" {
  renew_and_wait
  member=$(client_member)
  follow_another "$member"
  survives is_cut_off "$member"
}

@test "H7: after a renewal, the client survives when its member, the leader, is frozen" {
  renew_and_wait
  member=$(client_member)
  lead "$member"
  survives freezes "$member"
}

@test "H7: after a renewal, the client survives a power loss of the holder of the virtual IP" {
  renew_and_wait
  survives loses_power "$(holder)"
}

@test "H7: with gRPC keepalive, a client that only watches survives a power loss of the holder of the virtual IP" {
  CLIENT=plain start_default_client "$FOLDER" --only-watch
  CLIENT=keepalive start_default_client "$FOLDER" --only-watch --keepalive 10
  loses_power "$(holder)"
  since=$(now_ms)
  CLIENT=keepalive eventually 40 logged_since event "$since"
  echo "# with keepalive, events resumed after $(($(now_ms) - since)) ms" >&3
  # Not asserted: a packet in flight at the power loss is sent again, and the new holder then resets the connection.
  echo "# without keepalive, events in that time: $(CLIENT=plain count_since event "$since")" >&3
}
