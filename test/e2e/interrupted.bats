#!/usr/bin/env bats
# Killed, stopped, frozen and refused runs lose nothing, and resume. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-interrupted --lbs 0
  for book in 00-preflight 01-install 02-unit 03-datadir 05-pki; do runbook "$book"; done
}

teardown_file() {
  lab_down
}

setup() {
  RUN='' FROZEN=''
}

# A run from a failed test must not disturb the next test.
teardown() {
  # shellcheck disable=SC2086 # pids
  [ -z "$RUN$FROZEN" ] || kill -KILL $RUN $FROZEN 2>/dev/null || :
}

marks() { each sh -c 'cd /var/lib/etcd && ls -d *.bootstrapping 2>/dev/null || :'; }

# Resets the members to the state after 03. Safe only in a lab.
empty_again() {
  forget_cluster
  each sh -c 'systemctl stop etcd && rm -rf /etc/etcd/etcd.yaml /var/lib/etcd/*.bootstrapping /var/lib/etcd/*.etcd/*'
}

formed() {
  [ -z "$(marks)" ]
  all_serve
  [ "$(ctl etcd1 member list | wc -l)" = 3 ]
  [[ $(ctl etcd1 auth status) == *'Status: true'* ]]
}

applied() { each grep -qx "$1" /etc/etcd/etcd.yaml; }

# asked PATTERN: the run on the terminal asks this.
asked() { grep -q "$1" "$BATS_TEST_TMPDIR/seen"; }

@test 'a bootstrap resumes after a kill when only one member has started' {
  mkfifo "$BATS_TEST_TMPDIR/answers"
  script -qfc "exec '$ROOT/bin/zx' '$ROOT/runbooks/04-cluster.ts' --hosts '$INVENTORY' --confirm" \
    "$BATS_TEST_TMPDIR/seen" <"$BATS_TEST_TMPDIR/answers" >/dev/null 2>&1 3>&- &
  terminal=$!
  exec 7>"$BATS_TEST_TMPDIR/answers"
  for step in 'Write the bootstrap marker' 'Write the settings'; do
    eventually 60 asked "$step.*continue or quit"
    echo c >&7
  done
  eventually 60 asked 'Start etcd.*continue or quit'
  kill -KILL "$(pgrep -P "$terminal")"
  exec 7>&-
  wait "$terminal" || :
  # The state that the killed run would leave.
  on etcd1 systemctl start etcd --no-block
  eventually 60 on etcd1 test -d /var/lib/etcd/etcd1.etcd/member

  [ "$(marks | sort)" = "$(printf '%s.etcd.bootstrapping\n' etcd1 etcd2 etcd3)" ]
  run ! on etcd2 test -e /var/lib/etcd/etcd2.etcd/member
  run ! on etcd1 systemctl is-active etcd
  runbook 04-cluster --wait 2m
  formed
}

@test 'a bootstrap resumes after a kill at a random time' {
  mapfile -t rounds < <(kill_at 1 2)
  for _ in "${rounds[@]}"; do
    empty_again
    begin 04-cluster
    eventually 60 happened '"step-start".*Start etcd'
    sometime 3
    kill_run
    runbook 04-cluster
    formed
  done
}

@test 'a bootstrap with a bad setting shows etcd’s error, and resumes after the correction' {
  empty_again
  setting 'config: { cipher-suites: [TLS_OF_TOMORROW] }'
  run -1 runbook 04-cluster
  [[ $output == *'unexpected TLS cipher suite "TLS_OF_TOMORROW"'* ]]
  [[ $output == *'if etcd refuses a value, correct it in the inventory and run the same command again'* ]]
  alter
  runbook 04-cluster
  formed
}

@test 'a rolling restart resumes after a kill at a random time, and leaves no member stopped' {
  mapfile -t rounds < <(kill_at 1 2 3)
  for round in "${rounds[@]}"; do
    setting "config: { snapshot-count: 4000$round }"
    begin 04-cluster --yes
    eventually 120 happened "$CHANGING"
    sometime 3
    kill_run
  done
  runbook 04-cluster --yes
  applied "snapshot-count: 4000$round"
  all_serve
  settled
  unchanged 04-cluster
}

@test 'a bad setting is rolled back on the first member, with etcd’s error' {
  before=$(pids)
  setting 'config: { cipher-suites: [TLS_OF_TOMORROW] }'
  run -1 runbook 04-cluster --yes
  [[ $output == *'unexpected TLS cipher suite "TLS_OF_TOMORROW"'* ]]
  [[ $output =~ etcd.\ is\ rolled\ back\ and\ healthy ]]
  all_serve
  settled
  each sh -c '! grep TLS_OF_TOMORROW /etc/etcd/etcd.yaml'
  [ "$(comm -12 <(sort <<<"$before") <(pids | sort) | wc -l)" = 2 ]
}

@test 'Ctrl-C finishes the current member, and a rerun restarts the other members' {
  setting 'config: { snapshot-count: 50002 }'
  begin 04-cluster --yes
  eventually 60 happened "$CHANGING"
  kill -INT "$RUN"
  ended 130
  happened 'Finishing “Restart etcd'
  happened 'run the same command to resume'
  [ "$(grep -c -- "$CHANGING" "$EVENTS")" = "$(grep -c -- "$CHANGED" "$EVENTS")" ]
  all_serve
  settled
  run ! applied 'snapshot-count: 50002'
  runbook 04-cluster --yes
  applied 'snapshot-count: 50002'
}

@test 'a second Ctrl-C stops immediately, and prints what is still running' {
  setting 'config: { snapshot-count: 50003 }'
  begin 04-cluster --yes
  eventually 60 happened "$CHANGING"
  kill -INT "$RUN"
  eventually 60 happened 'Press Ctrl-C again to stop immediately'
  kill -INT "$RUN"
  ended 130
  happened 'Stopped immediately. “Restart etcd.” may still run on its host'
  runbook 04-cluster --yes
  applied 'snapshot-count: 50003'
  all_serve
}

@test 'a second run exits with 4 and names the lock holder, and a silent holder loses the lock' {
  setting 'config: { snapshot-count: 50004 }'
  begin 04-cluster --yes
  eventually 60 happened "$CHANGING"
  FROZEN="$RUN $(pgrep -P "$RUN" | tr '\n' ' ')"
  # shellcheck disable=SC2086 # pids
  kill -STOP $FROZEN

  setting 'config: { snapshot-count: 50005 }'
  frozen=$RUN
  begin 04-cluster --yes --wait 5m
  run -4 runbook 04-cluster --yes
  [[ $output == *"$(id -un)@$(hostname) is running 04-cluster on e2e-interrupted since "*', at “Update the settings of running members”. Wait with --wait 5m, or try later.'* ]]
  ended 0
  happened 'waiting for it to end'
  applied 'snapshot-count: 50005'
  before=$(pids)

  # shellcheck disable=SC2086 # pids
  kill -CONT $FROZEN
  RUN=$frozen
  ended 3
  RUN='' FROZEN=''
  applied 'snapshot-count: 50005'
  [ "$(pids)" = "$before" ]
  all_serve
  settled
}
