#!/usr/bin/env bats
# Clusters that others have set up become ones of these runbooks, while clients write. All ways share the lab's hosts.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load lab.bash
load checks.bash
load writer.bash
load theirs.bash

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

setup_file() {
  lab_up e2e-adopt --lbs 0
  lab checkpoint --name "$LAB"
  # By the operator's own ssh configuration: there is no inventory yet that could name a key.
  mkdir "$BATS_FILE_TMPDIR/bin"
  printf '#!/bin/sh\nexec /usr/bin/ssh -o User=root -o IdentityFile=%s -o UserKnownHostsFile=%s "$@"\n' \
    "$LAB_KEYS/id_ed25519" "$LAB_KEYS/known_hosts" >"$BATS_FILE_TMPDIR/bin/ssh"
  chmod +x "$BATS_FILE_TMPDIR/bin/ssh"
}

teardown_file() {
  stop_writing
  lab_down
}

# ids ETCDCTL…: of the cluster and its members
ids() { on etcd1 "$@" member list -w json | grep -oE '"(cluster_id|ID)":[0-9]+' | sort; }

# taken_over FUNCTION: bare hosts, a cluster on them that somebody else has set up so, and how it comes over
taken_over() {
  THEIRS=$BATS_TEST_TMPDIR
  lab rollback --name "$LAB"
  "$1"
  eventually 60 on etcd1 "${CTL[@]}" put /theirs precious
  before=$(ids "${CTL[@]}")
  [ "$(wc -l <<<"$before")" = 4 ]

  # What others than the operator's machine know of the lab.
  mirror=$(sed -n '/^    install:/,$p' "$INVENTORY") sum=$(grep sha256: "$INVENTORY") first=$(address etcd1)
  PATH=$BATS_FILE_TMPDIR/bin:$PATH INVENTORY=$BATS_TEST_TMPDIR/hosts.yaml
  run -0 runbook 17-adopt --from "$first"
  unchanged 17-adopt --from "$first"
  grep -q 'from: package' "$INVENTORY" || {
    sed -i "/^      version:/a\\$sum" "$INVENTORY"
    echo "$mirror" >>"$INVENTORY"
  }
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

@test "F13: what Debian's package runs in plain http is taken over while clients write, and stays plain http" {
  taken_over debian
}

@test "F13: so is what kubespray has set up on hosts, with its certificates" {
  taken_over kubespray
}

@test "F13: so is what the githubixx role has set up, with flags in a long unit" {
  taken_over githubixx
}

@test "F13: so is a guide's cluster with its log apart; what etcd refuses brings the old one back first" {
  REFUSED=yes taken_over flags
}

@test "F13: so is a guide's cluster with an environment file, killed on the way and run again" {
  KILLED=yes taken_over environment
}
