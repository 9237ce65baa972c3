#!/usr/bin/env bats
# A new team follows docs/production.md with examples/patroni.yaml. Patroni starts only afterwards. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load clients/patroni.bash
load cluster/production.bash
load clients/patroni-on-members.bash

setup_file() { example_lab e2e-production-patroni --members 3 --lbs 1; }
teardown_file() { remove_example; }

setup() { continue_example; }
teardown() { note_failure; }

@test 'H6: examples/patroni.yaml sets the cluster up, and steps 3 and 4 name the nodes where Patroni does not run yet' {
  install_patroni
  install -m 644 examples/patroni.yaml hosts.yaml
  adapt_example
  create_repositories
  for step in 3 4; do
    run -5 page_step $step
    [[ $output == *'Patroni does not run on etcd1'*'Patroni does not run on etcd2'* ]]
  done
}

@test 'H6: Patroni starts with its folder, and the other steps end with a healthy cluster' {
  for number in 1 2; do
    on etcd$number install -o postgres -m 600 /dev/stdin /etc/patroni/patroni.yml <pki/main/access/pg/patroni.yml
  done
  start_nodes
  for step in 4 5; do page_step $step; done
  run -0 page_step 6
  [[ $output == *'! Patroni 3.0.2 '*'1 warning, nothing urgent'* ]]
  [[ $(admin auth status) == *'Authentication Status: true'* ]]
  run -0 runbook all --dry-run
  primary_is_undisturbed
}
