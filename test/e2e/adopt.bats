#!/usr/bin/env bats
# Unmanaged clusters are adopted while clients write. All tests share the lab's hosts.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/writer.bash
load cluster/unmanaged.bash

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

setup_file() {
  lab_up e2e-adopt --lbs 0
  lab checkpoint --name "$LAB"
}

teardown_file() {
  stop_writing
  lab_down
}

# ids ETCDCTL…: prints the cluster ID and the member IDs
ids() { on etcd1 "$@" member list -w json | grep -oE '"(cluster_id|ID)":[0-9]+' | sort; }

# taken_over FUNCTION: resets the hosts, sets up a cluster with FUNCTION, and adopts it
taken_over() {
  THEIRS=$BATS_TEST_TMPDIR
  lab rollback --name "$LAB"
  "$1"
  eventually 60 on etcd1 "${CTL[@]}" put /theirs precious
  before=$(ids "${CTL[@]}")
  [ "$(wc -l <<<"$before")" = 4 ]

  first=$(address etcd1) lab_inventory=$INVENTORY INVENTORY=$BATS_TEST_TMPDIR/hosts.yaml
  use_lab_ssh
  run -0 runbook 17-adopt --from "$first" --yes
  unchanged 17-adopt --from "$first" --yes
  use_lab_mirror "$lab_inventory"
  # The writer makes a certificate of its own.
  pki=$(echo "$BATS_TEST_TMPDIR"/pki/*)
  [ ! -d "$pki" ] || for kind in crt key; do
    cp "$THEIRS/ca$([ $kind = crt ] || echo -key).pem" "$pki/client-ca.$kind"
  done

  if [ "${REFUSED-}" ]; then
    sed -i 's/^      config:$/&\n        cipher-suites: [TLS_OF_TOMORROW]/' "$INVENTORY"
    run -1 runbook 17-adopt --yes
    [[ $output == *'TLS_OF_TOMORROW'*'is rolled back and healthy'* ]]
    [ "$(ids "${CTL[@]}")" = "$before" ]
    sed -i '/TLS_OF_TOMORROW/d' "$INVENTORY"
  fi
  run -10 runbook 17-adopt --dry-run
  start_writing
  if [ "${KILLED-}" ]; then
    begin 17-adopt --yes
    eventually 120 on etcd2 test -e /etc/etcd/etcd.yaml
    sometime 4
    kill_run
  fi
  run -0 runbook 17-adopt --yes --wait 2m
  nothing_lost
  gap_within 1000
  [ "$(ids /opt/etcd/bin/etcdctls)" = "$before" ]
  [ "$(on etcd2 /opt/etcd/bin/etcdctls get /theirs --print-value-only)" = precious ]
  unchanged 17-adopt
  for book in 02-unit 03-datadir 04-cluster; do unchanged "$book"; done
}

@test "F13: a plain http cluster from Debian's package is adopted under load, and stays plain http" {
  taken_over debian
}

@test "F13: a kubespray cluster is adopted with its certificates" {
  taken_over kubespray
}

@test "F13: a cluster with a separate WAL directory is adopted, after a refused setting was rolled back" {
  REFUSED=yes taken_over kubeasz
}

@test "F13: adopting a cluster with an environment file resumes after a kill" {
  KILLED=yes taken_over autobase
}
