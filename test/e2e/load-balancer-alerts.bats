#!/usr/bin/env bats
# The alerts for load balancers in a real Prometheus on etcd1, with their real waiting times. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load network/firewall.bash

setup_file() {
  lab_up e2e-lb-alerts --lbs 2
  export VIRTUAL
  VIRTUAL=$(address lb1 | sed 's/[0-9]*$/100/')
  on etcd1 sh -c 'apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends prometheus' >/dev/null
  sed -i "/^    etcd:\$/i\\    firewall: nftables\\n    virtualAddress: $VIRTUAL" "$INVENTORY"
  wall all
  sed -i "/^    etcd:\$/i\\    monitoring: { from: [$(address etcd1)] }" "$INVENTORY"
  wall 15-monitoring --yes
  tar -C "$ROOT/test/lab/monitoring" -c "$LAB" | on etcd1 sh -c 'mkdir -p /etc/prometheus/etcd && tar -C /etc/prometheus/etcd -x'
  # The intervals are those of Debian's package.
  on etcd1 sh -ec "cd /etc/prometheus
    { echo 'global: { scrape_interval: 15s, evaluation_interval: 15s }'; cat etcd/$LAB/prometheus.yml; } >prometheus.yml
    systemctl restart prometheus"
}

teardown_file() { lab_down; }

asked() { on etcd1 promtool query instant http://localhost:9090 "$1"; }
# The members have no node_exporter.
FIRING='ALERTS{alertstate="firing", alertname!="EtcdNoBackupMetrics"}'
# fires [ALERT]: exactly this alert fires
fires() { [ "$(asked "$FIRING" | sed -n 's/.*alertname="\([^"]*\)".*/\1/p' | xargs)" = "${1-}" ]; }
all_seen() { asked 'sum(up{job="etcd-haproxy"})' | grep '=> 3 '; }
holder() { on lb1 ip -o address | grep -qF "$VIRTUAL/" && echo lb1 || echo lb2; }

@test "H7: only Prometheus can scrape HAProxy, also without the firewall" {
  eventually 60 all_seen
  blocked etcd2 lb1 8404
  on lb1 nft flush ruleset
  run ! on etcd2 curl -fsS -m 3 "http://$(address lb1):8404/metrics"
  on etcd1 curl -fsS -m 3 "http://$(address lb1):8404/metrics" | grep haproxy_backend_active_servers
  wall 00-preflight
  unchanged all
}

@test "H7: a renewal and a reboot of both load balancers fire no alert" {
  runbook 12-rotate-certificates --yes
  runbook 18-reboot --limit lb1,lb2 --yes
  eventually 60 all_seen
  eventually 60 eval '[ -z "$(asked "ALERTS{alertname=~\"EtcdUnreachable|EtcdLoadBalancerDown\"}")" ]'
  [ -z "$(asked "count_over_time(${FIRING}[1h])")" ]
}

@test "H7: a virtual IP that does not answer fires an alert within five minutes" {
  held=$(holder)
  on "$held" nft "add table ip own; add chain ip own input { type filter hook input priority 0; }; add rule ip own input ip daddr $VIRTUAL iifname != lo drop"
  began=$SECONDS
  eventually 300 fires EtcdUnreachable
  echo "# EtcdUnreachable after $((SECONDS - began)) s" >&3
  on "$held" nft delete table ip own
  eventually 60 fires
}

@test "H7: a dead load balancer fires only a warning, within five minutes" {
  fault kill "$(holder)"
  began=$SECONDS
  eventually 300 fires EtcdLoadBalancerDown
  echo "# EtcdLoadBalancerDown after $((SECONDS - began)) s" >&3
}
