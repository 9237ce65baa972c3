#!/usr/bin/env bats
# Debian 13's Patroni and vip-manager on two members. The operator follows the folder and the printed commands.
# After each change, the virtual IP must follow a switchover. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash
load clients/debian-patroni.bash

setup_file() {
  lab_up e2e-vip-manager --lbs 0 --image trixie
  export FOLDER=$ROOT/test/lab/pki/$LAB/access/pg
  printf '    %s\n' 'authentication: false' access: '  pg: { patroni: /postgresql-common/ }' >>"$INVENTORY"
  runbook all --yes
  runbook 13-client-access --yes
  install_packages
  give_folder "$FOLDER"
  create_vip_settings
  configure_patroni
  connect_vip_manager
  start_nodes
}
teardown_file() { lab_down; }

# follow_on NODE PATTERN: runs these printed commands on that node
follow_on() {
  local commands
  commands=$(printed "$2" | uniq) && on "$1" sh -ec "$commands"
}

virtual_ip_follows_a_switchover() { switch_over && eventually 30 leader_has_virtual_ip; }

# The steps after the switch or a new password, except those for vip-manager.
restart_and_resume_patroni() {
  give_folder "$FOLDER"
  configure_patroni
  for node in "$(replica)" "$(primary)"; do follow_on "$node" 'systemctl restart patroni'; done
  eventually 120 has_replica
  follow_on etcd1 'patronictl .* resume'
}

@test "a folder with a wrong namespace is not written, and a second Patroni gets its own namespace" {
  sed -i 's,/postgresql-common/,/service/,' "$INVENTORY"
  run -5 runbook 13-client-access --yes
  [[ $output == *'pg: { patroni: /postgresql-common/ }'* ]]
  grep -x 'namespace: /postgresql-common/' "$FOLDER/patroni.yml"

  sed -i 's,pg: { patroni: /service/ },pg: { patroni: /postgresql-common/ }\n      second: { patroni: /second/ },' "$INVENTORY"
  runbook 13-client-access --yes
  grep -x 'namespace: /second/' "$FOLDER/../second/patroni.yml"
}

@test "the switch to authentication waits until vip-manager has its password" {
  sed -i '/authentication: false/d' "$INVENTORY"
  run -5 runbook 13-client-access --yes
  [[ $output == *'vip-manager and confd need the password'* ]]
  give_folder "$FOLDER"
  connect_vip_manager

  run -5 runbook 13-client-access --yes --clients-updated
  follow_on etcd1 'patronictl .* pause'
  run -0 runbook 13-client-access --yes --clients-updated
  restart_and_resume_patroni
  virtual_ip_follows_a_switchover
}

@test "status fails while a new password locks vip-manager out" {
  run -5 runbook 13-client-access --new-password "${FOLDER##*/}" --yes
  follow_on etcd1 'patronictl .* pause'
  run -0 runbook 13-client-access --new-password "${FOLDER##*/}" --yes
  restart_and_resume_patroni

  run -1 runbook status
  [[ $output == *'etcd keeps refusing a program, such as vip-manager'* ]]
  connect_vip_manager
  eventually 60 runbook status
  virtual_ip_follows_a_switchover
}

@test "after the printed steps of a restore, vip-manager follows a switchover" {
  runbook 08-backup --now
  virtual_ip_follows_a_switchover
  eventually 120 has_replica
  primary=$(primary) replica=$(replica)
  run -5 runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  follow_on "$replica" 'systemctl stop patroni'
  run -0 runbook 09-restore --snapshot latest --confirm-cluster "$LAB"

  follow_on "$primary" 'systemctl restart patroni'
  leads() { follow_on "$primary" 'timeout 20 patronictl .* list' | grep "$primary .* Leader"; }
  eventually 120 leads
  follow_on "$replica" 'systemctl start patroni'
  for node in "${NODES[@]}"; do follow_on "$node" "systemctl restart 'vip-manager"; done
  virtual_ip_follows_a_switchover
}
