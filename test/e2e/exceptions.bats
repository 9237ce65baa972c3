#!/usr/bin/env bats
# Runbooks that leave out a guard must not do what that guard prevents. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-exceptions --members 4 --etcd 3.4.23
  SPARE=$(address etcd4)
  export SPARE
  edit '/^      etcd4:/d'
  runbook all --yes
  ctl etcd1 put /kept yes
}

teardown_file() { lab_down; }

edit() { sed -i "$1" "$INVENTORY"; }
set_version() { wanted "$1" && edit '/^      etcd4:/d'; }
units() { each grep ^ExecStart= /etc/systemd/system/etcd.service; }
has_key() { [ "$(ctl "$1" get /kept --print-value-only)" = yes ]; } # HOST

@test '01, 02 and 04 do not upgrade a stopped cluster' {
  each systemctl stop etcd
  set_version 3.5.16
  runbook 01-install
  run -0 runbook 02-unit
  [[ $output == *'etcd1 keeps etcd 3.4.23'* ]]
  run -5 runbook 04-cluster
  set_version 3.4.23
  runbook 04-cluster
  [ "$(running)" = 'etcd Version: 3.4.23' ]
}

@test 'after an outage, a half-done upgrade is still half done' {
  set_version 3.5.16
  runbook 10-upgrade --canary --yes
  before=$(units)
  each systemctl stop etcd
  run ! runbook status
  [[ $output == *04-cluster*'An upgrade is half done'* ]]
  run -5 runbook 04-cluster
  [[ $output == *'An upgrade is not finished'* ]]
  all_serve
  [ "$(units)" = "$before" ]
}

@test 'that upgrade is rolled back, also while its canary is down' {
  each sh -c '! grep -q /3.5.16/ /etc/systemd/system/etcd.service || systemctl stop etcd'
  set_version 3.4.23
  run -0 runbook 10-upgrade --back --yes
  [[ $output == *'Skipped members that are down'*04-cluster* ]]
  runbook 04-cluster --yes
  runbook 10-upgrade --back --yes
  [ "$(running)" = 'etcd Version: 3.4.23' ]
  has_key etcd1
}

@test 'an old inventory gives no access to a machine that was replaced while it was down' {
  cp "$INVENTORY" "$BATS_TEST_TMPDIR/old.yaml"
  on etcd3 systemctl stop etcd
  edit "s/^      etcd3: .*/      etcd3: $SPARE/"
  runbook 11-members --yes --confirm-cluster "$LAB"
  on etcd3 systemctl start etcd --no-block
  cp "$BATS_TEST_TMPDIR/old.yaml" "$INVENTORY"

  before=$(ctl etcd1 member list && on etcd3 cat /etc/etcd/ssl/{peer,client}/tls.crt)
  run -2 runbook 11-members --yes
  [[ $output == *'etcd3 left the cluster'*--confirm-cluster* ]]
  run -5 runbook 05-pki
  run -1 runbook status
  [[ $output == *'etcd3 left the cluster'*'git pull'* ]]
  [ "$(ctl etcd1 member list && on etcd3 cat /etc/etcd/ssl/{peer,client}/tls.crt)" = "$before" ]
  run ! etcdctls etcd3 put /intruder yes
}

@test 'that machine joins again if the operator types the name of the cluster' {
  runbook 11-members --yes --confirm-cluster "$LAB"
  all_serve
  has_key etcd3
  run ! etcdctls etcd4 put /intruder yes
}

@test 'a removed load balancer gets a new certificate only on purpose' {
  cp "$INVENTORY" "$BATS_TEST_TMPDIR/old.yaml"
  edit '/loadBalancers:/,+1d'
  runbook all --yes --confirm-cluster "$LAB"
  cp "$BATS_TEST_TMPDIR/old.yaml" "$INVENTORY"
  run -5 runbook all --yes
  [[ $output == *'lb1 left the cluster'* ]]
  follow 'ssh .* rm '
  runbook all --yes
  runbook status
}
