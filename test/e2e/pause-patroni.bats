#!/usr/bin/env bats
# Repairs and outages of etcd under Debian 13's Patroni, which the inventory lists with its nodes. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash
load clients/debian-patroni.bash

address() { awk -v host="$1:" '$1 == host { print $2; exit }' "$BATS_FILE_TMPDIR/machines"; }

setup_file() {
  lab_up e2e-pause-patroni --lbs 0 --image trixie
  cp "$INVENTORY" "$BATS_FILE_TMPDIR/machines"
  sed -i '/^    etcd:$/a\      config: { quota-backend-bytes: 16000000 }' "$INVENTORY"
  echo '    access: { pg: { patroni: /postgresql-common/ } }' >>"$INVENTORY"
  runbook all --yes
  runbook 13-client-access --yes
  install_packages
  give_folder "$ROOT/test/lab/pki/$LAB/access/pg"
  configure_patroni
  on_nodes sed -i 's/^\( *\)#* *loop_wait: .*/\1loop_wait: 3/' "$SETTINGS.yml"
  on etcd1 systemctl start patroni@17-main
  eventually 180 primary
  on etcd2 systemctl start patroni@17-main
  eventually 180 has_replica
  sed -i "s,/postgresql-common/,&\, nodes: [$(address etcd1)\, $(address etcd2)]," "$INVENTORY"
  runbook all --yes
}
teardown_file() { lab_down; }

primary_state() { echo "$(primary) $(on "$(primary)" runuser -u postgres -- psql -Atc 'select pg_postmaster_start_time()')"; }
has_failover() { eventually 120 has_replica && ! patronictl list | grep 'Maintenance mode'; }

# in_pause RUNBOOK FLAG…: the run pauses and resumes Patroni, and PostgreSQL stays the primary
in_pause() {
  local before
  before=$(primary_state)
  run -0 runbook "$@" --yes
  [[ $output == *'Resume Patroni'* ]]
  has_failover
  [ "$(primary_state)" = "$before" ]
}

@test 'a member that was started without client-cert-auth restarts as status advises' {
  on etcd1 sh -ec 'cd /etc/etcd; cp -p etcd.yaml /root/
    sed -i "0,/client-cert-auth: true/s//client-cert-auth: false/" etcd.yaml
    systemctl restart etcd; cp -p /root/etcd.yaml .'
  run -1 runbook status
  [[ $output == *'etcd1 runs, but it was started without client-cert-auth'*'04-cluster.ts'*'--restart --limit etcd1'* ]]
  eventually 120 primary
  in_pause 04-cluster --restart --limit etcd1
  runbook status
}

@test 'during NOSPACE, members restart only for a larger quota' {
  # shellcheck disable=SC2016 # expands over there
  on etcd3 sh -c 'while head -c 900000 /dev/urandom | base64 | /opt/etcd/bin/etcdctls put /fill/$((i += 1)); do :; done'
  run -5 runbook 04-cluster --restart --yes
  [[ $output == *'cannot be paused'*'14-maintenance.ts'* ]]
  sed -i 's/bytes: 16000000/bytes: 64000000/' "$INVENTORY"
  run -1 runbook 04-cluster --yes
  [[ $output == *'every member runs with the change'*'14-maintenance.ts'* ]]
  runbook 14-maintenance --yes
  etcdctls etcd3 del --prefix /fill/
  has_failover
}

@test 'the restart and the reboot of a single member pause Patroni' {
  sed -i '/^      etcd[12]:/d' "$INVENTORY"
  runbook 11-members --yes --allow-downtime --confirm-cluster "$LAB"
  has_failover
  in_pause 04-cluster --restart --allow-downtime
  in_pause 18-reboot --allow-downtime
}

@test 'a new client port reaches Patroni in a pause' {
  sed -i '/^    etcd:$/a\      clientPort: 2479' "$INVENTORY"
  in_pause all --allow-downtime
  on_nodes grep :2479 "$SETTINGS.yml"
}
