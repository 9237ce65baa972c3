#!/usr/bin/env bats
# What the runs read from a node of Patroni that has a fault.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash
load clients/debian-patroni.bash
load clients/patroni-nodes.bash
load clients/patroni-playbooks.bash

setup_file() {
  lab_up e2e-node-health-patroni --lbs 0 --image trixie
  export FOLDER=$ROOT/test/lab/pki/$LAB/access/pg
  printf '    %s\n' 'authentication: false' access: '  pg: { patroni: /postgresql-common/ }' >>"$INVENTORY"
  runbook all --yes
  change
  install_packages
  start_three_layouts
  sed -i "s|^      pg: .*|      pg: { patroni: /postgresql-common/, nodes: [$(address etcd1), $(address etcd2), $(address etcd3)] }|" "$INVENTORY"
  change
  sed -i '/^    authentication: false$/d' "$INVENTORY"
  change
}
teardown_file() { lab_down; }

change() { runbook 13-client-access --yes --confirm-cluster "$LAB"; }

@test 'a wrong password in the file of a replica does not lengthen the pause' {
  on etcd2 sed -i "s/$(<"$FOLDER/password")/wrong/" "$(settings_of etcd2)"
  run -0 change
  grep -E 'Pause|Deliver|Resume' <<<"$output" | sed 's/^/# /' >&3
  [[ $output =~ Deliver\ the\ files\ of\ pg\ to\ etcd2\ +etcd2\ +[1-4]?[0-9](\.[0-9])?\ s ]]
  eventually 60 all_stream
}

@test 'a failed vip-manager is a fault, but its Patroni works' {
  on etcd2 sh -ec 'mkdir -p /run/systemd/system/vip-manager.service.d
    printf "[Service]\nRestart=no\n" >/run/systemd/system/vip-manager.service.d/test.conf
    systemctl daemon-reload; systemctl kill --signal=KILL vip-manager'
  run -0 "$ROOT/bin/zx" "$ROOT/test/e2e/clients/read-nodes.ts" --hosts "$INVENTORY"
  [[ $output == *"node $(address etcd2) works pg on etcd2 does not work: vip-manager.service has failed"* ]]
}
