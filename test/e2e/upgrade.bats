#!/usr/bin/env bats
# From one minor version of etcd to the next while clients write, and back. Debian has 3.4 and 3.5; for 3.6 and 3.7 put
# official archives into test/lab/mirror. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load lab.bash
load checks.bash
load cluster.bash
load writer.bash

setup_file() {
  fresh upgrade --etcd 3.4.23
  etcdctls etcd1 put /since/3.4 yes
}

teardown_file() {
  stop_writing
  lab_down
}

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

# newest MINOR: of the official archives that are here; skips the test where there is none
newest() {
  local found
  found=$(cd "$ROOT/test/lab/mirror" 2>/dev/null && printf '%s\n' etcd-v"$1".*-linux-"$(dpkg --print-architecture)".tar.gz | sort -V | tail -n 1) || :
  NEWEST=$(sed -n 's/^etcd-v\([0-9.]*\)-.*/\1/p' <<<"$found")
  [ -n "$NEWEST" ] || skip "no archive of etcd $1 in test/lab/mirror"
}

# The same as the inventory has them: 3.5.30
versions() { running | sed 's/^etcd Version: //'; }

# upgraded [FLAG…]: by a run under a writer, who loses nothing; a rerun and the chain find nothing to do
upgraded() {
  start_writing
  run -0 runbook 10-upgrade --yes "$@"
  nothing_lost
  gap_within 2500
  [ "$(versions)" = "$(sed -n 's/^ *version: //p' "$INVENTORY")" ]
  [ "$(etcdctls etcd1 get /since/3.4 --print-value-only)" = yes ]
  unchanged 10-upgrade "$@"
  unchanged all
}

@test "F7 F8: one follower goes first, for as long as it takes, and comes back" {
  wanted 3.5.30
  run -5 runbook all --yes
  [[ $output == *'zx runbooks/10-upgrade.ts'* ]]
  start_writing
  runbook 10-upgrade --canary --yes
  run -5 runbook all --yes
  [[ $output == *'An upgrade is not finished'* ]]
  [ "$(versions | paste -sd' ')" = '3.4.23 3.5.30' ]
  run -0 runbook status
  [[ $output == *'10-upgrade.ts'*'--back'* ]]
  wanted 3.4.23
  runbook 10-upgrade --back --yes
  nothing_lost
  [ "$(versions)" = 3.4.23 ]
  unchanged all
}

@test "F7: 3.4 becomes 3.5, killed on the way and run again" {
  wanted 3.5.16
  start_writing
  begin 10-upgrade --yes
  eventually 60 happened '"phase":"begin".*Upgrade'
  sometime 8
  kill_run
  run -0 runbook 10-upgrade --yes --wait 2m
  nothing_lost
  [ "$(versions)" = 3.5.16 ]
  unchanged all
  wanted 3.4.23
  run -5 runbook 10-upgrade --back --yes
  [[ $output == *'etcd 3.5.16 cannot be downgraded'* ]]
}

@test "F7: 3.5 becomes 3.6, also where members were once replaced on an old 3.5" {
  newest 3.6
  wanted 3.5.16
  for member in etcd2 etcd3; do
    on "$member" sh -c "systemctl stop etcd && rm -rf /var/lib/etcd/$member.etcd"
    runbook 11-members --yes
  done
  wanted "$NEWEST"
  run -5 runbook 10-upgrade --yes
  [[ $output == *'etcd 3.5.16 is too old'* ]]
  wanted 3.5.30
  runbook all --yes
  wanted "$NEWEST"
  upgraded
}

@test "F7: 3.6 becomes 3.7" {
  newest 3.7
  wanted "$NEWEST"
  upgraded
}

@test "F8: and a whole cluster goes back to 3.6, and to 3.5" {
  newest 3.7
  newest 3.6
  wanted "$NEWEST"
  upgraded --back
  wanted 3.5.30
  upgraded --back
}
