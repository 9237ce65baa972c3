#!/usr/bin/env bats
# The members serve, but their unit has settings that the runbooks cannot read. Each test follows the printed advice.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/unmanaged.bash
load cluster/life-cycle.bash

UNIT=/etc/systemd/system/etcd.service

teardown() { lab_down; }

refused_without_harm() {
  run -5 runbook "$@" --yes
  [[ $output == *'keep etcd running'* && $output != *undefined* && $output != *'systemctl stop'* ]]
}

ends_healthy() {
  runbook all --yes
  run -0 runbook status
  [[ $output == *'3 of 3 members serve'* ]]
  keys_survive
}

@test "an adopted cluster is adopted again after the old playbook has put its unit back" {
  found kubespray 3
  adopt
  each sh -c "cp $UNIT.before $UNIT && systemctl daemon-reload"
  on etcd2 systemctl restart etcd
  refused_without_harm 04-cluster
  [[ $(printed '\S*(npx )?zx ') == *17-adopt.ts* ]]
  runbook 17-adopt --yes
  without_authentication ends_healthy
}

@test "a cluster of these runbooks gets its unit back, also after etcd has run as root" {
  lab_up e2e-replaced-unit --lbs 0
  runbook all --yes
  ctl etcd1 put /client/first precious
  ASKED=etcd1 KEYS=$'/client/first\nprecious'
  each sh -c "printf '[Service]\nType=notify\nEnvironment=ETCD_CONFIG_FILE=/etc/etcd/etcd.yaml\nExecStart=/opt/etcd/bin/etcd\n' >$UNIT
    systemctl daemon-reload && systemctl restart etcd && chown root: /var/lib/etcd/*.etcd/member/wal/*.wal"
  for member in $MEMBERS; do
    refused_without_harm all
    [[ $output == *"--limit $member"* ]]
    follow ssh
    runbook 04-cluster --limit "$member" --yes
    all_serve
  done
  ends_healthy
}

# The data directories are those of the headers, but the settings are in an optional environment file.
optional_environment() {
  CTL=(/usr/local/bin/etcdctl)
  optional_environment_member() {
    programs "$1" /usr/local/bin
    write "$1" /etc/default/etcd <<END
ETCD_NAME=$1
ETCD_DATA_DIR=/var/lib/etcd/$1.etcd
ETCD_LISTEN_CLIENT_URLS=http://$2:2379,http://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$2:2379
ETCD_LISTEN_PEER_URLS=http://$2:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$2:2380
ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:2381
ETCD_INITIAL_CLUSTER=$(list http)
ETCD_INITIAL_CLUSTER_TOKEN=$LAB
END
    service "$1" <<'END'
[Service]
Type=notify
EnvironmentFile=-/etc/default/etcd
ExecStart=/usr/local/bin/etcd

[Install]
WantedBy=multi-user.target
END
  }
  everywhere optional_environment_member
}

@test "a takeover of a unit with an environment file leads to 17-adopt" {
  found optional_environment 3
  each sh -ec "$(grep '# on each member$' "$ROOT/runbooks/README.md")"
  INVENTORY=$LAB_INVENTORY refused_without_harm all --adopt
  [[ $output == *"17-adopt.ts --from $FIRST"* ]]
  follow ssh
  adopt
  without_authentication ends_healthy
}
