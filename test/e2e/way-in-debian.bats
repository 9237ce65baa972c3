#!/usr/bin/env bats
# A plain http cluster from Debian's packages is adopted, and reaches the production setup. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load cluster/production.bash
load cluster/ways-in.bash

setup_file() { example_lab e2e-way-in-debian --members 6 --lbs 5; }
teardown_file() { remove_example; }

setup() { continue_example; }
teardown() { note_failure; }

# Answers each question in this file with yes, except for the question that ends plain http.
answer_questions() {
  local answered=0 asked
  until grep -q 'Script done' "$1"; do
    asked=$(grep -c '\[y/N\]' "$1" || :)
    if [ "$asked" -gt $answered ]; then
      answered=$asked
      if grep -q 'Do all clients use https' "$1"; then echo n; else echo y; fi
    fi
    sleep 0.5
  done
}

@test "H9: a plain http cluster from Debian's packages is adopted" {
  start_shape debian http
  adopt_cluster
}

@test 'H9: the virtual IP serves before docs/production.md sends the clients there, and ends plain http' {
  add_production_keys
  create_repositories
  screen=$BATS_TEST_TMPDIR/screen
  touch "$screen"
  run -130 script -qfec "stty cols 200 && '$ROOT/bin/zx' '$ROOT/runbooks/all.ts' --confirm-cluster main --sudo-password-fd 7" "$screen" \
    7<<<"$SUDO_PASSWORD" < <(answer_questions "$screen" 3>&-)
  [[ $output == *'Hand out'*'now'*'Do all clients use https?'* && $output != *'HAProxy is not set up'* ]]
  # Debian 12's etcd may refuse plain http now, as the run has announced.
  [[ $output == *'can cut off the clients that use plain http'*'Migrate the running cluster'* ]] || keeps_writes

  connect_to "https://$NET.200:2379"
  restart_clients pki/main/access
  # etcdctls uses plain http up to the end of the migration, so it cannot look for lost writes yet.
  clients_write
  upgrade_step 3
  keeps_writes
  finish_production
  holds
  attackers_fail
}

@test 'H9: a second clone starts with hosts.yaml and secrets/, and the first clone does not undo its renewal' {
  share_with_colleague
}

@test 'H9: hosts.yaml and secrets/ rebuild the cluster on new addresses' {
  rebuild_on etcd1:14 etcd2:15 etcd3:16 lb1:103 lb2:104
  holds
  peer_port_is_closed
}
