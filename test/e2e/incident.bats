#!/usr/bin/env bats
# The commands for an incident: logs and etcdctl, and the warnings of status that lead to 21-diagnose. The login needs sudo.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/slowness.bash

setup_file() {
  sh "$ROOT/test/lab/bootstrap.sh" strace
  lab_up e2e-incident --lbs 0 --user admin
  cp "$INVENTORY" "$LAB_KEYS/machines"
  runbook all --yes
}
teardown_file() { lab_down; }

etcdctl() { "$ROOT/bin/etcd-runbooks" --hosts "$INVENTORY" ${LIMIT:+--limit "$LIMIT"} etcdctl "$@"; }
logs() { "$ROOT/bin/etcd-runbooks" logs --hosts "$INVENTORY" "$@"; }
leader() { for member in etcd1 etcd2 etcd3; do on $member curl -sm 2 127.0.0.1:2381/metrics | grep -q '^etcd_server_is_leader 1' && echo $member && return; done; }
runs_no_etcdctl() { ! on "$1" pgrep -x etcdctl; }

@test 'etcdctl passes its words as text, and the input, the output and the exit code' {
  text=$'a "b" $(touch /tmp/run); `id`\n--help'
  etcdctl put /a "$text"
  run -0 --separate-stderr etcdctl get /a --print-value-only
  [ "$output" = "$text" ] && [ -z "$stderr" ]

  head -c 100000 /dev/urandom >"$BATS_TEST_TMPDIR/value"
  etcdctl put /binary <"$BATS_TEST_TMPDIR/value"
  etcdctl get /binary --print-value-only | head -c -1 | cmp - "$BATS_TEST_TMPDIR/value"
  [ "$(printf '\nput /b 1\n\n\n' | etcdctl txn | head -n 1)" = SUCCESS ]
  [ "$(printf '1\n2\n' | while read -r _; do etcdctl get /b --print-value-only; done | wc -l)" = 2 ]

  run -128 --separate-stderr etcdctl get
  [[ -z $output && $stderr == *'get command needs one argument'* ]]
  run -0 etcdctl --help
  [[ $output == *'command line client for etcd'* ]]
  run -0 etcdctl endpoint status --endpoints "$(address etcd2):2379,$(address etcd3):2379"
  [ "${#lines[@]}" = 2 ]
  run -1 grep -rF 'touch /tmp/run' "$ROOT/test/lab/.runs"
  run -1 as_root etcd1 sh -c "journalctl | grep 'touch /tmp/ru[n]'"
}

@test 'a watch prints each event immediately, and ends on the member after Ctrl-C' {
  "$ROOT/bin/etcd-runbooks" --hosts "$INVENTORY" --limit etcd2 etcdctl watch /w --rev 1 >"$BATS_TEST_TMPDIR/seen" 3>&- &
  pid=$!
  etcdctl put /w first
  has_event() { printf 'PUT\n/w\nfirst\n' | cmp "$BATS_TEST_TMPDIR/seen"; }
  eventually 60 has_event
  kill -TERM $pid
  wait $pid || [ $? = 130 ]
  eventually 30 runs_no_etcdctl etcd2
}

@test 'etcdctl refuses changes of members and defrag, and names the runbook' {
  run -5 etcdctl -w json member remove 1
  [[ $output == *11-members* ]]
  run -5 etcdctl defrag --cluster
  [[ $output == *14-maintenance* ]]
  [ "$(etcdctl member list | wc -l)" = 3 ]
}

@test 'rolling restarts, a reboot and a backup cause no warning, also with the drop-in for a shared disk' {
  for member in etcd1 etcd2 etcd3; do
    sed -n '/^# .*io\.conf$/,/^IOScheduling/p' "$ROOT/docs/sizing.md" |
      on $member sudo sh -c 'install -D -m 644 /dev/stdin /etc/systemd/system/etcd.service.d/io.conf; systemctl daemon-reload'
  done
  for _ in 1 2; do runbook 04-cluster --restart --yes; done
  on etcd1 sh -c 'ionice -p "$(pgrep -x etcd)"' | grep realtime
  runbook 18-reboot --yes
  runbook 08-backup --now
  run -0 runbook status
  [[ $output != *21-diagnose* ]]
}

@test 'status warns after three unplanned elections, and logs shows them in the order of time' {
  has_other_leader() { [[ $(leader) == etcd[123] && $(leader) != "$1" ]]; }
  all_follow() { [ "$(metric 'etcd_server_has_leader ' etcd1 etcd2 etcd3)" = 3.000000 ] && [ "$(metric 'etcd_server_is_leader ' etcd1 etcd2 etcd3)" = 1.000000 ]; }
  since=$(date '+%F %T')
  for _ in 1 2 3; do
    frozen=$(leader)
    as_root "$frozen" systemctl kill -s STOP etcd
    eventually 60 has_other_leader "$frozen"
    as_root "$frozen" systemctl kill -s CONT etcd
    eventually 60 all_follow
  done
  run -0 runbook status
  [[ $output == *' unplanned elections in the last 15 minutes'*'21-diagnose.ts'* ]]

  run -0 logs --since "$since"
  [ "$(grep -c ' became leader at term ' <<<"$output")" -ge 3 ]
  grep '^20' <<<"$output" | cut -c -23 | sort -c
  [ "$(grep '^20' <<<"$output" | cut -d ' ' -f 3 | sort -u | xargs)" = 'etcd1 etcd2 etcd3' ]
  [[ $output != *'{"level"'* && $output != *'MsgVoteResp'* ]]
  run -0 logs --since "$since" --all --limit etcd2
  [[ $output == *MsgVote* && $output != *' etcd1 info'* ]]
}

@test 'status warns after minutes of late heartbeats' {
  : >"$BATS_FILE_TMPDIR/fault.pids"
  slow=$(leader)
  slow_disk "$slow" 300
  as_root "$slow" systemd-run --unit writer sh -c 'while :; do /opt/etcd/bin/etcdctls put /slow x; done'
  warns() { runbook status | grep -A 2 "$slow sent .* heartbeats late" | grep 21-diagnose; }
  sleep 120
  eventually 120 warns
  as_root "$slow" systemctl stop writer
  xargs kill <"$BATS_FILE_TMPDIR/fault.pids"
}

@test 'logs --follow prints each new line once, and etcdctl works without quorum' {
  "$ROOT/bin/etcd-runbooks" logs --hosts "$INVENTORY" --follow --since 1s >"$BATS_TEST_TMPDIR/log" 3>&- &
  pid=$!
  eventually 60 grep -q 'members etcd1' "$BATS_TEST_TMPDIR/log"
  as_root etcd1 systemctl stop etcd
  eventually 60 grep -q 'etcd1 info  systemd: Stopped etcd' "$BATS_TEST_TMPDIR/log"
  fault kill etcd2
  eventually 90 grep -q 'The lines of etcd2 are missing' "$BATS_TEST_TMPDIR/log"
  kill -TERM $pid
  wait $pid
  [ "$(grep -c 'etcd1 info  systemd: Stopped etcd' "$BATS_TEST_TMPDIR/log")" = 1 ]

  [ "$(etcdctl get /b --consistency=s --print-value-only)" = 1 ]
  LIMIT=etcd1 run -5 etcdctl get /b
  run -1 logs
  [[ $output == *' etcd3 '*'The lines of etcd2 are missing'* ]]
}
