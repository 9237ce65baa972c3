#!/usr/bin/env bats
# Changes that would cut off clients are refused, and the advice works. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-clients --lbs 0
  runbook all --yes
  kubernetes_client production
  runbook 13-client-access
  on etcd1 cat /opt/etcd/bin/etcdctl >"$BATS_FILE_TMPDIR/etcdctl"
  chmod 755 "$BATS_FILE_TMPDIR/etcdctl"
}
teardown_file() { lab_down; }

setup() {
  export PKI=$ROOT/test/lab/pki/$LAB
  APISERVER=$PKI/access/production/production WATCHER=''
  cd "$BATS_FILE_TMPDIR" || return
}
teardown() { [ -z "$WATCHER" ] || kill "$WATCHER"; }

endpoint() { echo "https://$(address "$1"):2379"; }

old_certificate_reads() { ./etcdctl --endpoints="$(endpoint etcd1)" --cacert="$PKI/client-ca.crt" --cert=old.crt --key=old.key get /ping; }

# restart_watcher ENDPOINTS: a gRPC client with fixed endpoints, like kube-apiserver
restart_watcher() {
  teardown
  ./etcdctl --endpoints="$1" --cacert="$PKI/client-ca.crt" --cert="$APISERVER.crt" --key="$APISERVER.key" watch /ping >watched 2>&1 3>&- &
  WATCHER=$!
  eventually 30 watcher_receives "started-$WATCHER"
}
watcher_receives() { etcdctls etcd1 put /ping "$1" && grep -qx "$1" watched; }

@test "--finish waits for clients, and a client that missed its restart survives the next renewal" {
  cp "$PKI/client-ca.crt" old-ca.crt
  cp "$APISERVER.crt" old.crt
  cp "$APISERVER.key" old.key
  run -0 runbook 12-rotate-certificates --ca client --yes
  [[ $output == *'Hand out '*'/production again'*'Restart kube-apiserver'*'--finish --clients-updated'* ]]
  run -5 runbook 12-rotate-certificates --finish --yes
  [[ $output == *production*'--finish --clients-updated'* ]]
  old_certificate_reads
  unchanged 13-client-access
  run -0 runbook 12-rotate-certificates --finish --clients-updated --yes
  [[ $output == *'Hand out '*'/production again'* ]]
  runbook 12-rotate-certificates --yes
  for member in $MEMBERS; do
    ./etcdctl --endpoints="$(endpoint "$member")" --cacert=old-ca.crt --cert="$APISERVER.crt" --key="$APISERVER.key" put /renewed yes
  done
  run ! old_certificate_reads
}

@test "the last member that a client knows leaves only after the client has other endpoints" {
  last=$(endpoint etcd3)
  restart_watcher "$last"
  alter '/^      etcd3:/d'
  run -5 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output == *'Clients on '*"etcd3 ($last)"*"add $(address etcd1):2379 and $(address etcd2):2379 to"* ]]
  eventually 30 watcher_receives refused
  restart_watcher "$last,$(endpoint etcd1),$(endpoint etcd2)"
  run -0 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output == *'Hand out '*'/production again'*kubeadm-config* ]]
  grep -Fx -- "--etcd-servers=$(endpoint etcd1),$(endpoint etcd2)" "$PKI/access/production/kube-apiserver.flags"
  [ "$(etcdctls etcd1 member list | wc -l)" = 2 ]
  eventually 30 watcher_receives removed
}
