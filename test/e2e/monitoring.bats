#!/usr/bin/env bats
# Alerts in a real Prometheus. Each test causes a fault, and follows the alert's advice. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load network/firewall.bash

setup_file() {
  lab_up e2e-monitoring
  watched
  for host in $HOSTS; do
    package=prometheus-node-exporter
    [ "$host" != lb1 ] || package=prometheus
    on "$host" sh -c "apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends $package" >/dev/null
  done
  wall all
}

teardown_file() {
  lab_down
}

# watched [SCRIPT]: adds Prometheus on lb1 to the inventory, and applies a sed script
watched() {
  alter "/^    etcd:\$/i\\    firewall: nftables\\n    monitoring: { from: [$(address lb1)] }
    ${1-}"
}

# asked QUERY: prints one result on each line
asked() { on lb1 promtool query instant http://localhost:9090 "$1"; }

# alerts: prints the firing alerts
alerts() { asked 'ALERTS{alertstate="firing"}' | sed -n 's/.*alertname="\([^"]*\)".*/\1/p' | sort -u | xargs; }
calls() { [[ " $(alerts) " == *" $1 "* ]]; }
silent() { [ -z "$(alerts)" ]; }

# Prometheus uses the generated files, but scrapes every second and waits seconds instead of minutes.
start_prometheus() {
  tar -C "$ROOT/test/lab/monitoring" -c "$LAB" | on lb1 sh -c 'mkdir -p /etc/prometheus/etcd && tar -C /etc/prometheus/etcd -x'
  on lb1 sh -ec "cd /etc/prometheus
    sed -i 's/for: [15]m/for: 10s/' etcd/$LAB/alerts.yml
    { printf 'global: { scrape_interval: 1s, evaluation_interval: 1s }\\n'; cat etcd/$LAB/prometheus.yml; } >prometheus.yml
    promtool check config prometheus.yml
    systemctl restart prometheus"
}

@test "F12: only Prometheus can scrape the members, and every panel has data" {
  run -10 runbook 15-monitoring --dry-run
  [[ $output == *'monitoring/e2e-monitoring/alerts.yml  create'* ]]
  wall 15-monitoring
  unchanged 15-monitoring
  each systemctl start etcd-backup
  start_prometheus
  eventually 30 all_seen
  opens lb1 etcd2 2381
  blocked etcd1 etcd2 2381
  sleep 5
  sed -n 's/^ *"expr": "\(.*\)",$/\1/p' "$ROOT/test/lab/monitoring/$LAB/dashboard.json" | while read -r query; do
    query=${query//\\\"/\"}
    [ -n "$(asked "${query//\$cluster/$LAB}")" ] || { echo "nothing for $query" && exit 1; }
  done
}

all_seen() { [ "$(asked 'sum(up{job="etcd"})' | grep -c '=> 3 ')" = 1 ]; }

@test "F12: missing metrics of node_exporter fire an alert, and a job with its own label cluster clears it" {
  # Prometheus would use the old samples for five minutes.
  on lb1 sh -ec "sed -i '/job_name: etcd-node/,\$d' /etc/prometheus/prometheus.yml
    systemctl stop prometheus && rm -r /var/lib/prometheus/metrics2/* && systemctl start prometheus"
  eventually 60 calls EtcdNoBackupMetrics
  on lb1 sh -c 'cat >>/etc/prometheus/prometheus.yml && systemctl reload prometheus' <<END
  - job_name: node
    static_configs: [{ targets: ['etcd1:9100', 'etcd2:9100', 'etcd3:9100'], labels: { cluster: other } }]
END
  eventually 40 silent
}

@test "F12: no alert fires on a healthy cluster or during a rolling restart" {
  watched '/^    etcd:$/a\      config: { snapshot-count: 20000 }'
  before=$(pids)
  runbook 04-cluster --yes
  [ "$(pids | grep -cxF "$before")" = 0 ]
  sleep 15
  all_seen
  [ "$(asked 'changes(process_start_time_seconds{job="etcd"}[5m]) > 0' | wc -l)" = 3 ]
  [ -z "$(asked 'count_over_time(ALERTS{alertstate="firing", alertname!="EtcdNoBackupMetrics"}[5m])')" ]
}

@test "F12: a stopped member and a lost quorum fire alerts, and the advice of status clears them" {
  on etcd2 systemctl stop etcd
  eventually 40 calls EtcdMemberDown
  run ! calls EtcdNoQuorum
  on etcd3 systemctl stop etcd
  eventually 40 calls EtcdNoQuorum
  run runbook status
  [[ $output == *'zx runbooks/04-cluster.ts'* ]]
  runbook 04-cluster --yes
  eventually 40 silent
}

@test "F12: failed backups fire an alert until a backup succeeds" {
  each systemctl stop etcd-backup.timer etcd
  each sh -c 'touch -d "3 hours ago" /var/backups/etcd/*/*.json; ! systemctl start etcd-backup'
  runbook 04-cluster --yes
  eventually 40 calls EtcdNoBackup
  runbook 08-backup --now
  eventually 40 silent
}

@test "F12: an expiring certificate fires an alert until it is renewed" {
  watched '/^    etcd:$/i\    pki: { leafDays: 10 }'
  runbook 12-rotate-certificates --yes
  each systemctl start etcd-backup
  eventually 40 calls EtcdCertificateExpiring
  watched
  runbook all --yes --confirm-cluster "$LAB"
  each systemctl start etcd-backup
  eventually 40 silent
}

@test "F12: a nearly full and a full database fire alerts until space is freed" {
  watched '/^    etcd:$/a\      config: { quota-backend-bytes: 67108864 }'
  runbook 04-cluster --yes
  fill 56
  eventually 40 calls EtcdNearlyFull
  run ! fill 99
  eventually 40 calls EtcdFull
  runbook 14-maintenance --yes
  eventually 180 has_room
}

@test "F12: a CORRUPT alarm fires an alert when a client tries to write" {
  at_gateway maintenance/alarm -d '{"action":"ACTIVATE","alarm":"CORRUPT","memberID":1}'
  run ! etcdctls etcd1 put /refused yes
  eventually 40 calls EtcdCorrupt
}

# The restarts of earlier tests can fire the alert for frequent leader changes.
has_room() { [[ $(alerts) != *Full* ]]; }

# fill MEGABYTES: overwrites five keys until the database has this size
fill() {
  on etcd1 sh -c "head -c 900000 /dev/zero | tr '\\0' x >/tmp/value
    until curl -sS localhost:2381/metrics | awk '/^etcd_mvcc_db_total_size_in_bytes / { large = \$2 >= $1 * 1e6 } END { exit !large }'; do
      n=\$(((n + 1) % 5))
      /opt/etcd/bin/etcdctls put /filled/\$n </tmp/value || exit
    done" >/dev/null
}
