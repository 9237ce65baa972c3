#!/usr/bin/env bats
# HAProxy starts while DNS fails. etcd1 has a full name, etcd2 needs a search domain, and etcd3 is only in /etc/hosts.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load network/discovery.bash

setup_file() {
  lab_up e2e-dns-outage
  install_services
  dns_up "one A $(address etcd1)" "two A $(address etcd2)"
  for host in $MEMBERS lb1; do
    printf 'nameserver %s\nsearch etcd.test\n' "$(address lb1)" | on "$host" tee /etc/resolv.conf
    echo "$(address etcd3) three.local.test" | on "$host" tee -a /etc/hosts
  done
  # This machine cannot resolve the names, so ssh gets them from a configuration file.
  cd "$BATS_FILE_TMPDIR" || return
  for pair in etcd1/one.etcd.test etcd2/two etcd3/three.local.test; do
    printf 'Host %s\nHostName %s\n' "${pair#*/}" "$(address "${pair%/*}")" >>config
    sed -i -E "s/^( +${pair%/*}:) (.*)/\1 { address: ${pair#*/}, addresses: [\2] }/" "$INVENTORY"
  done
  printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(command -v ssh)" "$PWD/config" | install /dev/stdin ssh
  export PATH=$PWD:$PATH
  runbook all --yes
}
teardown_file() { lab_down; }

all_up() { [ "$(on lb1 curl -s 'http://127.0.0.1:8404/;csv' | grep -c '^etcd,etcd.*,UP,.*L7OK')" = 3 ]; }

@test "HAProxy that starts before DNS uses all members" {
  on lb1 systemctl stop knot
  run ! on lb1 getent hosts one.etcd.test
  on lb1 systemctl restart haproxy
  on lb1 systemctl start knot
  eventually 20 all_up
  runbook status
  unchanged 07-haproxy
}

@test "a missing record takes no member away" {
  on lb1 sh -c "sed -i '/^one /d' $ZONE && systemctl restart knot"
  eventually 10 on lb1 getent hosts two
  run ! on lb1 getent hosts one.etcd.test
  on lb1 systemctl restart haproxy
  eventually 20 all_up
}
