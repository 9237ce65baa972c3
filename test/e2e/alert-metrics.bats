#!/usr/bin/env bats
# An alert never fires if this version of etcd lacks its metric.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-alert-metrics --members 1 --lbs 0
  runbook all --yes
}

teardown_file() { lab_down; }

request() { # PATH
  on etcd1 sh -c 'cd /etc/etcd/ssl && curl -fsS --cacert client-ca.crt --cert client/tls.crt --key client/tls.key "$@"' - \
    "https://127.0.0.1:2379$1"
}

# Prints the metrics in the alerts' expressions, except those of the backup service and of HAProxy.
alert_metrics() {
  awk '$1 ~ /^[a-z_]+:$/ { inside = $1 == "expr:" } inside && $1 != "#"' "$ROOT/runbooks/templates/alerts.yml" |
    sed -E 's/\{\{[^}]*\}\}//g; s/\{[^}]*\}//g; s/\w+\(/(/g' |
    grep -oE '\w+_\w+' | grep -vE '^(etcd_backup|etcd_certificate|haproxy)_' | sort -u
}

@test "etcd exports every metric that the alerts expect from it" {
  # The metric of alarms appears with the first alarm.
  at_gateway maintenance/alarm -d '{"action":"ACTIVATE","alarm":"CORRUPT","memberID":1}'
  exported=$(request /metrics | grep -oE '^\w+' | sort -u)
  alert_metrics | grep -x etcd_server_has_leader
  run -0 comm -23 <(alert_metrics) - <<<"$exported"
  case $(request /version) in
    # On these versions, EtcdCorrupt counts the refused requests instead.
    *'"etcdserver":"3.'[45].*) [ "$output" = etcd_debugging_server_alarms ] ;;
    *) [ -z "$output" ] ;;
  esac
}
