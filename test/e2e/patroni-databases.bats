#!/usr/bin/env bats
# Follows “Start with Debian's packages” and “Give each database its own client” in docs/patroni.md. The tests build on one another.
# The databases 17-main and 17-main2 share two machines and one namespace, and each has a virtual IP.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load cluster/replay.bash
load clients/patroni.bash
load clients/debian-patroni.bash
load clients/patroni-nodes.bash

GUIDE="Start with Debian's packages"

setup_file() {
  lab_up e2e-patroni-databases --lbs 0 --image trixie
  NET=$(address etcd1 | cut -d. -f1-3)
  export NET ACCESS=$ROOT/test/lab/pki/$LAB/access
  runbook all --yes
}
teardown_file() { lab_down; }

setup() { [ ! -e "$BATS_FILE_TMPDIR/failed" ] || skip 'an earlier test has failed'; }
teardown() { [ -n "${BATS_TEST_COMPLETED-}" ] || touch "$BATS_FILE_TMPDIR/failed"; }

in_lab() { sed "s/10\.0\.0\./$NET./g"; }
change() { runbook 13-client-access --yes --confirm-cluster "$LAB" "$@"; }
add_client() { echo "      $1: { patroni: /postgresql-common/, scope: $2, nodes: [$NET.11, $NET.12] }" >>"$INVENTORY"; }

# create_database SED_SCRIPT: step 3 of the guide. Debian's tool takes the interface from the default route
create_database() {
  on_nodes sh -ec "ip route add default dev eth0 metric 999
    $(page_commands docs/patroni.md "$GUIDE" 3 | in_lab | sed "$1")
    ip route del default dev eth0 metric 999"
}

second() { on etcd1 patronictl -c /etc/patroni/17-main2.yml "$@"; }
second_streams() { second list | grep -q streaming; }
second_state() {
  on_nodes systemctl show -p MainPID --value patroni@17-main2 vip-manager@17-main2
  on_nodes journalctl -q -u patroni@17-main2 | grep -ciE 'demot|pause' || :
  etcdctls etcd1 get /postgresql-common/17-main2/config -w fields | grep ModRevision
}

# as_client NAME ARGUMENT…: etcdctl with the certificate and the password of this client
as_client() {
  on etcd1 env ETCDCTL_USER="$1:$(<"$ACCESS/$1/password")" /opt/etcd/bin/etcdctl --endpoints "https://$NET.11:2379" \
    --cacert /etc/patroni/etcd/ca.crt --cert "/etc/patroni/etcd/$1.crt" --key "/etc/patroni/etcd/$1.key" "${@:2}"
}

# The lab's etcd and its backups have their own warnings.
clients_are_healthy() {
  run -0 runbook status --json
  run -1 grep -oE '"kind":"(node|patroni|vip)-[^}]*' <<<"$output"
}

@test "with Debian's packages, one more run of all.ts leads to a served virtual IP" {
  ONLY_YAML=yes page_commands docs/patroni.md "$GUIDE" | in_lab >>"$INVENTORY"
  install_packages
  on_nodes sed -i 's/^\( *\)#* *loop_wait: .*/\1loop_wait: 3/; /^# *- host *all /s/^#//' /etc/patroni/config.yml.in
  create_database ''
  runbook all --yes
  eventually 180 all_stream
  clients_are_healthy
  start_writer
  keeps_rows
}

@test 'status and all.ts fail for a vip-manager that watches another key' {
  local node
  node=$(replica)
  on "$node" sh -ec "sed -i s,/postgresql-common/,/service/, $SETTINGS.vip; systemctl restart vip-manager@17-main"
  run -1 runbook status
  [[ $output == *"vip-manager@17-main.service on $node watches the key /service/17-main/leader"* ]]
  run -5 runbook all --yes
  on "$node" sed -i s,/service/,/postgresql-common/, "$SETTINGS.vip"
  follow 'ssh .*systemctl restart vip-manager'
  clients_are_healthy
}

@test 'a run starts a vip-manager that has failed for an old password' {
  on_nodes sh -c "sed -i 's/^VIP_ETCD_PASSWORD=.*/VIP_ETCD_PASSWORD=old/' $SETTINGS.vip; systemctl restart vip-manager@17-main"
  eventually 60 on_nodes systemctl is-failed vip-manager@17-main
  run -1 runbook status
  [[ $output == *'vip-manager@17-main.service has failed'* ]]
  runbook 20-jobs --run renew </dev/null
  clients_are_healthy
  survives_switchover
}

@test 'status fails while the virtual IP stays on the replica, but not during a switchover' {
  on_nodes systemctl kill --signal=STOP vip-manager@17-main
  switch_over
  run -1 runbook status
  [[ $output == *"is not on its primary $(primary)"* && $output == *"is on $(replica), which is not the primary"* ]]

  runbook status --json >"$BATS_TEST_TMPDIR/events" 3>&- &
  eventually 120 grep 'waiting up to 15 s' "$BATS_TEST_TMPDIR/events"
  on_nodes systemctl kill --signal=CONT vip-manager@17-main
  wait $!
  keeps_rows
}

@test 'the client of the namespace is replaced in two runs, and no write fails' {
  cp "$INVENTORY" "$BATS_TEST_TMPDIR/before"
  sed -i '/^      pg:/d' "$INVENTORY"
  add_client main 17-main
  run -5 change
  [[ $output == *'still needs the access that pg would lose'* ]]

  cp "$BATS_TEST_TMPDIR/before" "$INVENTORY"
  add_client main 17-main
  undisturbed change
  sed -i '/^      pg:/d' "$INVENTORY"
  undisturbed change
  clients_are_healthy
  survives_switchover
}

@test 'H17: two Patroni clusters share a namespace, and neither can read the keys of the other' {
  add_client main2 17-main2
  create_database 's/main/&2/g; s/\.250/.251/'
  undisturbed runbook all --yes
  eventually 180 second_streams
  clients_are_healthy

  for pair in main:main2 main2:main; do
    as_client "${pair%:*}" get "/postgresql-common/17-${pair%:*}/leader" | grep etcd
    for words in "get /postgresql-common/17-${pair#*:}/leader" 'get --prefix /postgresql-common/' "put /postgresql-common/17-${pair#*:}/x 1"; do
      # shellcheck disable=SC2086 # several words
      run ! as_client "${pair%:*}" $words
      [[ $output == *'permission denied'* ]]
    done
  done
}

@test 'H17: the revocation of one client neither pauses nor restarts the other Patroni' {
  before=$(second_state)
  password=$(<"$ACCESS/main/password")
  undisturbed change --revoke main
  [ "$(<"$ACCESS/main/password")" != "$password" ]
  [ "$(second_state)" = "$before" ]
  clients_are_healthy
  survives_switchover
}

@test 'a new unit of Patroni needs no step, also while the former unit is recorded' {
  local node
  node=$(replica)
  on "$node" sh -ec "systemctl disable --now patroni@17-main vip-manager@17-main; cd /etc/patroni
    cp -p 17-main.yml 18-main.yml; cp -p 17-main.vip 18-main.vip
    systemctl enable --now patroni@18-main vip-manager@18-main"
  eventually 180 all_stream
  clients_are_healthy
  undisturbed change --new-password main
  on "$node" grep -qF "$(<"$ACCESS/main/password")" /etc/patroni/18-main.yml /etc/patroni/18-main.vip
  run ! on "$node" systemctl is-active patroni@17-main vip-manager@17-main
}

@test 'a restore restarts both databases, each with its last primary' {
  runbook 08-backup --now
  before=$(primary)
  runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  [ "$(primary)" = "$before" ]
  keeps_rows
  eventually 180 second_streams
  clients_are_healthy
}
