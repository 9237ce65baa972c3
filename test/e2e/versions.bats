#!/usr/bin/env bats
# Runs all.ts with older etcd versions. `npm run matrix` tests more. The tests of etcd 3.4 build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/writer.bash

setup_file() {
  lab_up e2e-v34 --etcd 3.4.23
}

# The last test has a lab of its own.
teardown() {
  [ "$LAB" = e2e-v34 ] || lab_down
}

teardown_file() {
  stop_writing
  lab_down
}

version_of() { on "$1" sh -c "/opt/etcd/bin/etcd --version | head -n 1"; } # HOST

# by_hand HOST VERSION: upgrades a member without the runbooks
by_hand() {
  # shellcheck disable=SC2016 # expands over there
  on "$1" sh -ec 'mkdir -p "/opt/etcd/$1"
    curl -fsS "$2/v$1/etcd-v$1-linux-$(dpkg --print-architecture).tar.gz" | tar -xz --no-same-owner -C "/opt/etcd/$1" --strip-components 1
    sed -i "s,/opt/etcd/[0-9.]*/etcd,/opt/etcd/$1/etcd," /etc/systemd/system/etcd.service
    systemctl daemon-reload
    systemctl restart etcd' sh "$2" "$(sed -n 's/^ *url: //p' "$INVENTORY")"
}

@test "all.ts works with etcd 3.4, and omits newer settings" {
  runbook all --yes
  unchanged all
  [ "$(version_of etcd1)" = 'etcd Version: 3.4.23' ]
  run ! on etcd1 test -e /opt/etcd/bin/etcdutl
  [ "$(etcdctls etcd1 --endpoints=https://lb1:2379 put /old yes)" = OK ]
  load_balancer_has_no_access
  runbook 08-backup --now
}

@test "on etcd 3.4 without authentication, the command that status prints switches it on" {
  etcdctls etcd1 auth disable
  status_leads_to_authentication
}

@test "while members run 3.4 and 3.5, the inventory may name either, until the last one has left 3.4" {
  start_writing
  wanted 3.5.16
  by_hand etcd2 3.5.16
  wanted 3.4.23
  run -5 runbook all --yes
  [[ $output == *'An upgrade is not finished'*'10-upgrade.ts'*'--back'* ]]
  runbook 10-upgrade --back --yes
  [ "$(running)" = 'etcd Version: 3.4.23' ]

  by_hand etcd2 3.5.16
  wanted 3.5.16
  run -0 runbook status
  [[ $output == *'An upgrade is half done'*'zx runbooks/10-upgrade.ts'* ]]
  runbook 10-upgrade --yes
  [ "$(running)" = 'etcd Version: 3.5.16' ]
  nothing_lost
}

@test "all.ts works with etcd 3.5.16 on Debian 13" {
  fresh v3516 --etcd 3.5.16 --image trixie
  [ "$(version_of etcd1)" = 'etcd Version: 3.5.16' ]
  [ "$(etcdctls etcd1 --endpoints=https://lb1:2379 put /old yes)" = OK ]
}
