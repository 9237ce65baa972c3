#!/usr/bin/env bats
# A client with a prefix sends requests with an empty range_end. `npm run test:official` runs this with the default version.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/cluster.bash

teardown() { lab_down; }

# with_prefix VERSION: one member with authentication, the client app, and a key on each side of its prefix
with_prefix() {
  lab_up e2e-private-prefix --members 1 --lbs 0 --etcd "$1"
  echo '    access: { app: /app/ }' >>"$INVENTORY"
  runbook all --yes
  etcdctls etcd1 put /a before
  etcdctls etcd1 put /app/key own
  etcdctls etcd1 put /secret after
}

read_as_app() {
  cd "$ROOT" && node test/e2e/clients/empty-range-end.ts \
    "$(address etcd1):2379" "test/lab/pki/$LAB/access/app" /app/key before own after
}

# answers VALUES: the output of read_as_app if each request with an empty range_end gets these values
answers() {
  echo 'open end: etcdserver: permission denied'
  printf "%s: $1\n" 'empty end' 'in a transaction'
}

@test "a client cannot read outside of its prefix with an empty range_end" {
  # Only test/official/official.ts sets STAND_IN, and chooses the version.
  [ -n "${STAND_IN+set}" ] || { needs etcd 3.7.0 && ETCD_RUNBOOKS_ETCD=$FOUND; }
  with_prefix "$ETCD_RUNBOOKS_ETCD"
  run -0 read_as_app
  [ "$output" = "$(answers own)" ]
  run -0 runbook status
  [[ $output != *'after its own prefix'* ]]
}

@test "etcd 3.6.18 has the fix, and gets no warning" {
  needs etcd 3.6.18
  with_prefix "$FOUND"
  run -0 read_as_app
  [ "$output" = "$(answers own)" ]
  run -0 runbook status
  [[ $output != *'after its own prefix'* ]]
}

@test "the same requests read other keys from etcd 3.5.16, and runs and status warn" {
  with_prefix 3.5.16
  run -0 read_as_app
  [ "$output" = "$(answers 'own after')" ]
  for book in all status; do
    run -0 runbook $book
    [[ $output == *'3.5.16 lets a client read the keys after its own prefix'* ]]
  done
}
