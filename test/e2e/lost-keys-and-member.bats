#!/usr/bin/env bats
# “Replace lost CA keys” in docs/certificates.md, if a member has also lost its machine.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash

setup_file() { lab_up e2e-lost-keys --members 4 --lbs 0; }
teardown_file() { lab_down; }

@test 'the CAs are replaced only after the dead member has left, and then a new member joins' {
  sed -i 's/^      etcd4:/#&/' "$INVENTORY"
  runbook all --yes
  on etcd1 /opt/etcd/bin/etcdctls put precious key
  on etcd3 sh -c 'systemctl stop etcd && rm -r /var/lib/etcd/etcd3.etcd/member'
  pki=$ROOT/test/lab/pki/$LAB
  rm -r "$pki"

  runbook 05-pki --accept-record --yes
  run -5 runbook 12-rotate-certificates --ca --finish --yes
  [[ $output == *'etcd3 is down'* && ! -e $pki/client-ca.crt ]]

  rm -r "$pki"
  fault kill etcd3
  id=$(on etcd1 /opt/etcd/bin/etcdctls member list | awk -F ', ' '$3 == "etcd3" { print $1 }')
  on etcd1 /opt/etcd/bin/etcdctls member remove "$id"
  sed -i 's/^      etcd3:/#&/' "$INVENTORY"
  runbook 05-pki --accept-record --yes
  runbook 12-rotate-certificates --ca --finish --yes --allow-downtime

  sed -i 's/^#\(      etcd4:\)/\1/' "$INVENTORY"
  runbook 11-members --yes --confirm-cluster "$LAB"
  run -0 runbook status
  [[ $output == *'3 of 3 members serve'* ]]
  [ "$(on etcd4 /opt/etcd/bin/etcdctls get precious --print-value-only)" = key ]
}
