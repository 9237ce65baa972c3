#!/usr/bin/env bats
# The runs look after Debian 13's Patroni and vip-manager, on two members and on two other machines. The tests build on one another.
# A client writes rows all the time, and a switchover follows each stage. The operator never logs in to a node.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load cluster/unmanaged.bash
load clients/patroni.bash
load clients/debian-patroni.bash
load clients/patroni-nodes.bash
load pki/shorten.bash

NODES=(etcd1 etcd2 lb1 lb2)

address() { awk -v host="$1:" '$1 == host { print $2; exit }' "$BATS_FILE_TMPDIR/machines"; }

setup_file() {
  lab_up e2e-deliver-patroni --members 4 --lbs 2 --image trixie
  export FOLDER=$ROOT/test/lab/pki/$LAB/access/pg
  cp "$INVENTORY" "$BATS_FILE_TMPDIR/machines"
  sed -i '/^      etcd4:/d; /^    loadBalancers:/d; /^      lb[12]:/d' "$INVENTORY"
  THEIRS=$BATS_FILE_TMPDIR debian
  eventually 60 on etcd1 etcdctl put /first precious
  start_patroni "etcd3:
  hosts: $(address etcd1):2379,$(address etcd2):2379,$(address etcd3):2379"
  on_nodes sed -i "/^etcd3:/a\\  # the shop's etcd" "$SETTINGS.yml"
}
teardown_file() { lab_down; }

setup() { [ ! -e "$BATS_FILE_TMPDIR/failed" ] || skip 'an earlier test has failed'; }
teardown() { [ -n "${BATS_TEST_COMPLETED-}" ] || touch "$BATS_FILE_TMPDIR/failed"; }

has_folder() { [ "$(on_nodes cat /etc/patroni/etcd/{ca.crt,pg.crt} | sha256sum)" = "$(for _ in "${NODES[@]}"; do cat "$FOLDER"/{ca.crt,pg.crt}; done | sha256sum)" ]; }
patroni_pids() { on_nodes systemctl show -p MainPID --value patroni@17-main; }

@test 'the adoption pauses Patroni while the members restart' {
  local lab_inventory=$BATS_FILE_TMPDIR/machines
  use_lab_ssh
  rm "$INVENTORY"
  runbook 17-adopt --from "$(address etcd1)" --yes
  sed -i "s/^  [a-z0-9-]*:\$/  $LAB:/; /^    ssh:/,/^    [a-z]/{/^    ssh:/d; /^      /d}" "$INVENTORY"
  sed -n '/^    ssh:/,/^    [a-rt-z]/{/^    [a-rt-z]/!p}' "$lab_inventory" >>"$INVENTORY"
  echo "    access: { pg: { patroni: /postgresql-common/, nodes: [$(address etcd1), $(address etcd2), $(address lb1), $(address lb2)] } }" >>"$INVENTORY"
  undisturbed runbook 17-adopt --yes
  survives_switchover
}

@test 'H11: the migration to TLS and a firewall reaches each node, and keeps the comments' {
  echo '    firewall: { tool: nftables, clients: [] }' >>"$INVENTORY"
  undisturbed runbook all --yes --confirm-cluster "$LAB"
  has_folder
  on_nodes grep -q "# the shop's etcd" "$SETTINGS.yml"
  run -1 on lb1 diff "$SETTINGS.yml.before" "$SETTINGS.yml"
  [[ $output == *'> '*'protocol: https'* ]]
  run -1 grep -vE '^[^<>]|etcd|protocol|hosts|:2379' <<<"$output"
  survives_switchover
}

@test 'the switch to authentication needs no confirmation, and a second run changes nothing' {
  run -10 runbook 13-client-access --dry-run
  [[ $output == *'etcd3.password'*'Pause Patroni'*'Switch authentication on'* ]]
  undisturbed runbook 13-client-access --yes
  [ -z "$(on_nodes find "$SETTINGS.yml" "$SETTINGS.vip" /etc/patroni/etcd/pg.key -perm /o=rwx)" ]
  unchanged all
  run -1 grep -rFf "$FOLDER/password" "$ROOT/test/lab/.runs"
  survives_switchover
}

@test 'the nightly renewal installs a due certificate without a question, and Patroni keeps running' {
  shorten_client pg 1800000
  before=$(patroni_pids)
  undisturbed runbook 20-jobs --run renew </dev/null
  openssl x509 -checkend 1900000 -in "$FOLDER/pg.crt"
  has_folder
  [ "$(patroni_pids)" = "$before" ]
  survives_switchover
}

@test 'after a kill during a new password, status names the pause, and its advice ends it' {
  change_password() {
    begin 13-client-access --new-password pg --yes
    eventually 300 happened '"phase":"end".*"step":"Deliver the files' 2
    kill_run
    run -1 runbook status
    [[ $output == *'is out of date'*'A run has paused Patroni'* ]]
    runbook 13-client-access --yes --wait 5m
  }
  undisturbed change_password
  on_nodes grep -qF "$(<"$FOLDER/password")" "$SETTINGS.yml" "$SETTINGS.vip"
  survives_switchover
}

@test "new CAs need no confirmation, and the operator's own pause stays" {
  patronictl pause --wait
  before=$(primary_state)
  runbook 12-rotate-certificates --ca --yes
  is_paused
  patronictl resume --wait
  [ "$(primary_state)" = "$before" ]
  undisturbed runbook 12-rotate-certificates --finish --yes
  has_folder
  [ "$(grep -c BEGIN "$FOLDER/ca.crt")" = 1 ]
  survives_switchover
}

@test 'a replaced member reaches the settings of each node' {
  sed -i "s/^      [a-z]*3: .*/      node4: $(address etcd4)/" "$INVENTORY"
  undisturbed runbook 11-members --yes --confirm-cluster "$LAB"
  on_nodes grep -qF "$(address etcd4):2379" "$SETTINGS.yml" "$SETTINGS.vip"
  run ! on_nodes grep -F "$(address etcd3):2379" "$SETTINGS.yml" "$SETTINGS.vip"
  runbook 08-backup --now
  survives_switchover
}

@test 'a restore of a backup with another leader keeps the primary, and loses no row' {
  before=$(primary)
  runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  [ "$(primary)" = "$before" ]
  keeps_rows
  survives_switchover
}

@test 'a restore finds the last primary while etcd is down and PostgreSQL is read-only' {
  before=$(primary)
  for member in etcd1 etcd2 etcd4; do on $member systemctl stop etcd; done
  has_no_primary() { ! primary; }
  eventually 120 has_no_primary
  runbook 09-restore --snapshot latest --again --confirm-cluster "$LAB"
  [ "$(primary)" = "$before" ]
  keeps_rows
  survives_switchover
  run -0 runbook status
  echo "# $(acknowledged_rows | wc -l) acknowledged rows, none lost" >&3
}
