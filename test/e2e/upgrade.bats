#!/usr/bin/env bats
# Minor upgrades and downgrades under load. For 3.6 and 3.7, put release archives into test/lab/mirror. The tests build
# on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/writer.bash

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

# newest MINOR: finds its newest release, and a 3.5 that can be upgraded. Otherwise it skips the test
newest() {
  needs etcd 3.5.26 && LATE_3_5=$FOUND
  needs etcd "$1.0" && NEWEST=$FOUND
}

# In the inventory's format: 3.5.16
versions() { running | sed 's/^etcd Version: //'; }

# upgraded [FLAG…]: upgrades under load, and checks that no write is lost and reruns change nothing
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

@test "F7 F8: one follower is upgraded as a canary, and rolled back" {
  wanted 3.5.16
  run -5 runbook all --yes
  [[ $output == *'zx runbooks/10-upgrade.ts'* ]]
  start_writing
  runbook 10-upgrade --canary --yes
  run -5 runbook all --yes
  [[ $output == *'An upgrade is not finished'* ]]
  [ "$(versions | paste -sd' ')" = '3.4.23 3.5.16' ]
  run -0 runbook status
  [[ $output == *'10-upgrade.ts'*'--back'* ]]
  # The canary's backup must send nothing that etcd 3.4 cannot apply.
  each systemctl start etcd-backup.service
  run -0 runbook status
  wanted 3.4.23
  runbook 10-upgrade --back --yes
  nothing_lost
  [ "$(versions)" = 3.4.23 ]
  unchanged all
}

@test "F7: an upgrade from 3.4 to 3.5 resumes after a kill" {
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

@test "F7: 3.5 gets a patch release, and upgrades to 3.6, even if members were replaced on an old 3.5" {
  newest 3.6
  wanted 3.5.16
  for member in etcd2 etcd3; do
    on "$member" sh -c "systemctl stop etcd && rm -rf /var/lib/etcd/$member.etcd"
    runbook 11-members --yes
  done
  wanted "$NEWEST"
  run -5 runbook 10-upgrade --yes
  [[ $output == *'etcd 3.5.16 is too old'* ]]
  wanted "$LATE_3_5"
  upgraded
  wanted 3.5.16
  run -5 runbook all --yes
  [[ $output == *'older than the running etcd'*'10-upgrade.ts'*'--back'* ]]
  [ "$(versions)" = "$LATE_3_5" ]
  upgraded --back
  wanted "$LATE_3_5"
  runbook all --yes
  wanted "$NEWEST"
  upgraded
}

@test "F7: 3.6 upgrades to 3.7" {
  newest 3.7
  wanted "$NEWEST"
  upgraded
}

@test "F8: a cluster downgrades to 3.6, then to 3.5" {
  newest 3.7
  newest 3.6
  wanted "$NEWEST"
  upgraded --back
  wanted "$LATE_3_5"
  upgraded --back
}

@test "a member of etcd 3.6 joins a cluster that has no writes" {
  newest 3.6
  lab_up "$LAB" --lbs 0 --etcd "$NEWEST"
  runbook all --yes
  at_gateway 'kv/put?[1-5500]' --parallel -d '{"key":"YQ=="}'
  # etcd can hang only if its first request is lost, and that is a race.
  for _ in {1..12}; do
    on etcd2 sh -c 'systemctl stop etcd && rm -r /var/lib/etcd/etcd2.etcd'
    runbook 11-members --yes
    if on etcd2 journalctl -u etcd | grep -q 'failed to publish local member'; then return; fi
  done
  skip 'no join lost its first request'
}
