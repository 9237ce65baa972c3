#!/usr/bin/env bats
# After 16-move --back, the inventory still lists the new machines, etcd4 and etcd5. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/unmanaged.bash

setup_file() {
  lab_up e2e-move-undone --members 5 --lbs 0
  export THEIRS=$BATS_FILE_TMPDIR OLD PATH=$ROOT/bin:$PATH
  kubespray
  OLD=https://$(address etcd1):2379
  eventually 60 theirs put /before yes

  local ca="{ certificate: $THEIRS/ca.pem, key: $THEIRS/ca-key.pem }"
  echo "    pki: { clientCa: $ca, peerCa: $ca, guardPeers: false }" >>"$INVENTORY"
  sed -i '/^      etcd[123]:/d' "$INVENTORY"
}

teardown_file() { lab_down; }

theirs() {
  local ssl=/etc/ssl/etcd/ssl
  on etcd1 /usr/local/bin/etcdctl --cacert $ssl/ca.pem --cert $ssl/admin-node1.pem --key $ssl/admin-node1-key.pem "$@"
}

# no_second_cluster: status advises no restore, and each runbook that could start the new machines refuses
no_second_cluster() {
  local words
  run ! runbook status
  [[ $output != *09-restore* ]]
  for words in "09-restore --"{'snapshot latest',from-survivor}" --confirm-cluster $LAB" {11-members,all}' --yes'; do
    # shellcheck disable=SC2086 # a runbook with its options
    run -5 runbook $words
    [[ $output == *'left the cluster'* && $output != *09-restore.ts* ]]
  done
}

@test 'after --back, no runbook starts a second cluster from the backups of the move' {
  runbook 16-move --from "$OLD" --yes
  runbook 08-backup --now
  runbook 16-move --from "$OLD" --back --confirm-cluster "$LAB"
  theirs put /after yes
  no_second_cluster
  for host in etcd4 etcd5; do run ! on $host systemctl is-active etcd; done
}

@test 'the same machines can move again, and take a new backup' {
  runbook 16-move --from "$OLD" --yes
  [ "$(ctl etcd5 get /after --print-value-only)" = yes ]
  for host in etcd4 etcd5; do on $host find /var/backups/etcd -name '*.db' -newer /var/lib/etcd-runbooks/move; done | grep .
}

@test 'after a --back without one machine, the advice finishes it' {
  fault kill etcd5
  run runbook 16-move --from "$OLD" --back --confirm-cluster "$LAB"
  [[ $output == *'to disable etcd on etcd5'* ]]
  fault start etcd5
  eventually 60 on etcd5 true
  no_second_cluster

  output=${output/--from URL/--from $OLD --confirm-cluster $LAB}
  follow 'zx .*16-move.* --back'
  run ! on etcd5 systemctl is-enabled etcd
  no_second_cluster
  [ "$(theirs member list | wc -l)" = 3 ]
}
