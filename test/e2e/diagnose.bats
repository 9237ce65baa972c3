#!/usr/bin/env bats
# 21-diagnose names each of its seven causes. etcd's own figures prove that the cause is there.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/slowness.bash
load clients/writer.bash

MEMBERS=(etcd1 etcd2 etcd3)
SMALL_WRITES='while sleep 0.1; do etcdctl put /billing/orders/$RANDOM x; done'

setup_file() {
  sh "$ROOT/test/lab/bootstrap.sh" strace
  lab_up e2e-diagnose --lbs 2
  start_clients
  : >"$BATS_FILE_TMPDIR/fault.pids"
}
teardown_file() {
  stop_writing
  lab_down
}
teardown() { end_slowness; }

# diagnose EXIT: sets $output to the event
diagnose() {
  run runbook 21-diagnose --json
  local code=$status
  output=$(jq -c 'select(.event == "diagnosis")' <<<"$output")
  echo "# $BATS_TEST_DESCRIPTION: $(jq -c '[.causes[] | del(.level, .message, .next)]' <<<"$output")" >&3
  echo "$output"
  [ "$code" = "$1" ]
}
first_cause() { [ "$(jq -r '.causes[0] | "\(.kind) \(.member // .client)"' <<<"$output")" = "$1" ]; }
no_cause() { [ "$(jq -c .causes <<<"$output")" = '[]' ]; }

# grows PATTERN MEMBER…: prints how much these metrics grow in a second
grows() {
  local before began=$EPOCHREALTIME
  before=$(metric "$@")
  sleep 4
  awk "BEGIN { print ($(metric "$@") - $before) / ($EPOCHREALTIME - $began) }"
}
is_true() { awk "BEGIN { exit !($1) }"; }
# fsync_takes MEMBER SECONDS
fsync_takes() {
  local name=etcd_disk_wal_fsync_duration_seconds sum count
  sum=$(metric ${name}_sum "$1") count=$(metric ${name}_count "$1")
  sleep 3
  is_true "$(metric ${name}_sum "$1") - $sum > $2 * ($(metric ${name}_count "$1") - $count + 0.5)"
}
# exceeds LIMIT PATTERN MEMBER…
exceeds() { is_true "$(grows "${@:2}") > $1"; }
follower() { for member in etcd2 etcd1; do is_true "$(metric 'etcd_server_is_leader ' $member) == 0" && break; done && echo "$member"; }

@test 'H18: a quiet cluster has no cause, and no fsync is measured' {
  revision() { metric 'etcd_debugging_mvcc_current_revision ' etcd1; }
  before=$(revision)
  diagnose 0
  no_cause
  [ "$(jq -c '[.members[] | .fsyncMs, .cpuWaitMs > 0, .roundTripMs > 0] | unique' <<<"$output")" = '[null,true]' ]
  [ "$(revision)" = "$before" ]
}

@test 'H18: a busy healthy cluster has no cause' {
  start_writing --rate 100
  eventually 30 exceeds 30 'etcd_server_proposals_committed_total ' etcd1
  diagnose 0
  no_cause
  nothing_lost
}

@test 'H18: a slow disk' {
  member=$(follower)
  client_runs billing "$SMALL_WRITES"
  slow_disk "$member" 200
  eventually 30 fsync_takes "$member" 0.1
  diagnose 1
  first_cause "disk $member"
  [ "$(jq -r '.prefixes[0].prefix' <<<"$output")" = /billing/orders/ ]
}

@test 'H18: a starved CPU, although its fsyncs are slow too' {
  member=$(follower)
  client_runs billing "$SMALL_WRITES"
  starve "$member"
  eventually 90 fsync_takes "$member" 0.025
  diagnose 1
  first_cause "cpu $member"
}

@test 'H18: a slow link' {
  member=$(follower)
  name=etcd_network_peer_round_trip_time_seconds
  slow_probes() { echo "$(metric "${name}_count" "$member") - $(metric "${name}_bucket.*le=.0.0512" "$member")"; }
  before=$(slow_probes)
  has_slow_probe() { is_true "$(slow_probes) > $before"; }
  congest "$member"
  eventually 150 has_slow_probe
  diagnose 1
  first_cause "network $member"
  [[ $(jq -r '.causes[0].peer' <<<"$output") == etcd[123] ]]
}

@test 'H18: large writes of one of two clients on a node, behind HAProxy' {
  client_runs shop 'while sleep 0.5; do echo "watch /shop/x"; done | etcdctl watch -i'
  client_runs billing 'head -c 1000000 /dev/urandom | base64 >/run/blob
    for _ in 1 2; do while sleep 0.4; do etcdctl put /billing/blobs/a </run/blob; done & done; wait'
  eventually 30 exceeds 1500000 'etcd_debugging_mvcc_total_put_size_in_bytes ' etcd1
  diagnose 0
  first_cause 'writes billing'
  [ "$(jq -r '.prefixes[0].prefix' <<<"$output")" = /billing/blobs/ ]
}

@test 'H18: a cluster has no cause during its backups' {
  in_background fault sh -c "while '$ROOT/bin/zx' '$ROOT/runbooks/08-backup.ts' --hosts '$INVENTORY' --now; do :; done"
  eventually 90 exceeds 1000000 'etcd_network_client_grpc_sent_bytes_total ' "${MEMBERS[@]}"
  diagnose 0
  no_cause
  [[ $output == *'sent a backup meanwhile'* ]]
}

@test 'H18: large reads' {
  client_runs billing 'for n in $(seq 20); do etcdctl put /billing/big/$n </run/blob; done
    while sleep 0.2; do etcdctl get --prefix /billing/big/ -w protobuf >/dev/null; done'
  eventually 90 exceeds 15000000 'etcd_network_client_grpc_sent_bytes_total ' "${MEMBERS[@]}"
  diagnose 0
  first_cause 'reads billing'
}

@test 'H18: watches that a client never cancels' {
  client_runs billing "${SMALL_WRITES/0.1/1}"
  client_runs shop 'while sleep 0.1; do for _ in $(seq 30); do echo "watch /shop/$RANDOM"; done; done | etcdctl watch -i'
  eventually 30 exceeds 100 'etcd_debugging_mvcc_watcher_total ' "${MEMBERS[@]}"
  diagnose 0
  first_cause 'watches shop'
}

@test 'H18: password logins, next to a busier client' {
  client_runs billing 'while sleep 0.1; do echo "watch /billing/$RANDOM"; echo progress; done | etcdctl watch -i >/dev/null'
  client_runs shop 'for _ in 1 2; do while sleep 0.2; do etcdctl get /shop/x; done & done; wait'
  eventually 30 exceeds 2.5 'grpc_server_started_total.grpc_method=.Authenticate' "${MEMBERS[@]}"
  diagnose 0
  first_cause 'logins shop'
}

@test '--watch notices a member that stops and returns, and ends after Ctrl-C' {
  latest() { grep '^{"event":"diagnosis"' "$EVENTS" | tail -n 1 | jq -e "$1"; }
  begin 21-diagnose --watch
  eventually 30 latest '.obstacles == []'
  on etcd3 systemctl stop etcd
  eventually 30 latest '.obstacles[0].message | test("etcd3")'
  on etcd3 systemctl start etcd
  eventually 60 latest '.obstacles == [] and all(.causes[]; .level != "fail")'
  kill -INT "$RUN"
  ended 0
}

@test 'with a member down, and without quorum, the other members are measured, and the run fails' {
  on etcd3 systemctl stop etcd
  run -1 runbook 21-diagnose
  [[ $output == *'etcd3 was not measured: etcd does not run'* ]]
  fault kill etcd2
  run -1 runbook 21-diagnose
  [[ $output =~ etcd1\ +not\ measured\ +not\ measured\ +[0-9.]+\ ms ]]
  [[ $output == *'etcd2 was not measured'*'etcd1 has no leader'* ]]
  fault start etcd2
  on etcd3 systemctl start etcd
}
