#!/usr/bin/env bats
# Runs all.ts on other cluster sizes and systems. Each test has its own lab.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

teardown() {
  lab_down
}

@test "E1: a single member without a load balancer works, and its restart needs permission" {
  fresh one --members 1 --lbs 0
  # The warning about one member is the same in every run.
  run -0 runbook 04-cluster --quiet
  [ -z "$output" ]
  etcdctls etcd1 put /one yes
  setting 'config: { snapshot-count: 20000 }'
  run -5 runbook 04-cluster --yes
  [[ $output == *'--allow-downtime'* ]]
  runbook 04-cluster --yes --allow-downtime
  [ "$(etcdctls etcd1 get /one --print-value-only)" = yes ]
  on etcd1 grep 'snapshot-count: 20000' /etc/etcd/etcd.yaml
}

@test "E1: a cluster of five tolerates two stopped members" {
  fresh five --members 5 --lbs 0
  run -0 etcdctls etcd1 endpoint health --cluster
  [ "$(grep -c 'is healthy' <<<"$output")" = 5 ]
  on etcd4 systemctl stop etcd
  on etcd5 systemctl stop etcd
  eventually 20 etcdctls etcd1 put /five yes
  [ "$(etcdctls etcd3 get /five --print-value-only)" = yes ]
  # Starting a stopped member is always allowed.
  runbook all --yes
  run -0 runbook status
  [[ $output == *'Healthy: 5 of 5 members serve'* ]]
}

@test "all.ts works on Debian 13 with a sudo password" {
  lab_up e2e-trixie --image trixie --user alice --sudo-password 'a b"c'
  run -0 on etcd1 cat /etc/debian_version
  [[ $output == 13* ]]
  # On Debian 13, sudo uses a pseudo-terminal by default.
  as_root etcd1 grep -E '^Defaults\s+use_pty' /etc/sudoers
  runbook all --yes --sudo-password-fd 4 4<<<'a b"c'
  unchanged all --sudo-password-fd 4 4<<<'a b"c'
  run -0 runbook status --sudo-password-fd 4 4<<<'a b"c'
  [[ $output == *'Healthy: 3 of 3 members serve'* ]]
  run ! runbook status --sudo-password-fd 4 4<<<'wrong'
}
