#!/usr/bin/env bats
# Edits on the members that the files no longer show, or that would do harm at the next start.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup() {
  cd "$ROOT" || return
}

setup_file() {
  lab_up e2e-hand-edits --lbs 0
  runbook all --yes
  ctl etcd1 put /kept yes
}

teardown_file() { lab_down; }

CONFIG=/etc/etcd/etcd.yaml
DROP_IN=/etc/systemd/system/etcd.service.d/own.conf

# restart_with HOST SED_SCRIPT: etcd starts with the edited file. Then the old file comes back.
restart_with() {
  on "$1" sh -c "cp $CONFIG /root/good && sed -i '$2' $CONFIG && systemctl restart etcd && cp /root/good $CONFIG"
}

add_line() { on "$1" sh -c "echo '$2' >>${3:-$CONFIG}"; } # HOST LINE [FILE]

anonymous_read() { on "$1" curl -fsS -m 10 --cacert /etc/etcd/ssl/client-ca.crt https://127.0.0.1:2379/version; }

# all_restarts_only HOST: and leaves nothing to do
all_restarts_only() {
  local before
  before=$(pids)
  runbook all --yes
  [ "$(pids | grep -vxF "$before" | cut -d ' ' -f 1)" = "$1" ]
  unchanged all
  runbook status
}

has_all_members_and_keys() {
  all_serve
  [ "$(ctl etcd2 member list | grep -c started)" = 3 ]
  [ "$(ctl etcd2 get /kept --print-value-only)" = yes ]
}

@test 'a port that opened with an edited file fails status, and all.ts closes it' {
  restart_with etcd2 '/client-ca.crt/,+1d'
  anonymous_read etcd2
  run -1 runbook status
  [[ $output == *'etcd on etcd2 accepts clients without a certificate at'*2379* ]]
  all_restarts_only etcd2
  run ! anonymous_read etcd2
}

@test 'the ports themselves show an open peer port and a missing fsync' {
  restart_with etcd3 '/peer-ca.crt/,+1d; $a unsafe-no-fsync: true'
  on etcd3 rm /run/etcd-runbooks/loaded.yaml
  run -1 runbook status
  [[ $output == *'without a certificate at'*2380*'runs with unsafe-no-fsync'* ]]
  all_restarts_only etcd3
}

@test 'any other setting that was different at the start needs a restart, but a touched file does not' {
  restart_with etcd1 '$a max-txn-ops: 5'
  on etcd2 touch "$CONFIG"
  run -0 runbook status
  [[ $output == *'etcd1 must restart: it runs with other values of max-txn-ops'* ]]
  all_restarts_only etcd1
}

@test 'the arguments of a removed drop-in need a restart, also without a daemon-reload' {
  on etcd2 sh -c "sed '/client-ca.crt/,+1d' $CONFIG >/etc/etcd/own.yaml && chmod 644 /etc/etcd/own.yaml && mkdir -p ${DROP_IN%/*}
    printf '[Service]\nExecStart=\nExecStart=/opt/etcd/bin/etcd --config-file /etc/etcd/own.yaml\n' >$DROP_IN
    systemctl daemon-reload && systemctl restart etcd"
  run -5 runbook all --yes
  on etcd2 rm "$DROP_IN" /etc/etcd/own.yaml
  anonymous_read etcd2
  all_restarts_only etcd2
  run ! anonymous_read etcd2
}

@test 'a binary that differs from its file needs a restart, but an equal copy does not' {
  # shellcheck disable=SC2016 # expands over there
  local copy='etcd=$(readlink -f /opt/etcd/bin/etcd) && cp -p $etcd /opt/good && cp -p $etcd $etcd.new'
  on etcd1 sh -c "$copy && mv \$etcd.new \$etcd"
  on etcd3 sh -c "$copy && echo >>\$etcd.new && mv \$etcd.new \$etcd && systemctl restart etcd && mv /opt/good \$etcd"
  all_restarts_only etcd3
}

@test 'a forgotten force-new-cluster fails status, stops a reboot, and goes without a restart' {
  add_line etcd2 'force-new-cluster: true'
  before=$(pids)
  run -1 runbook status
  [[ $output == *'etcd2 has force-new-cluster in /etc/etcd/etcd.yaml'*04-cluster* ]]
  run -5 runbook 18-reboot --yes --limit etcd2
  [[ $output == *force-new-cluster*04-cluster* ]]
  runbook 04-cluster --limit etcd2 --yes
  [ "$(pids)" = "$before" ]
  unchanged all
}

@test 'a wrong peer URL fails status, and does not keep another member from being replaced' {
  IFS=', ' read -r id _ _ url _ < <(ctl etcd1 member list | grep etcd1)
  ctl etcd1 member update "$id" --peer-urls="${url/https/http}"
  run -1 runbook status
  [[ $output == *"${url/https/http} for etcd1"* ]]
  runbook 11-members --replace etcd3 --yes --confirm-cluster "$LAB"
  has_all_members_and_keys
  runbook status
}

@test 'a restore from a survivor corrects force-new-cluster and data-dir before etcd starts' {
  each systemctl stop etcd
  for host in etcd1 etcd3; do on "$host" mv "/var/lib/etcd/$host.etcd/member" /root/lost; done
  add_line etcd2 'force-new-cluster: true'
  on etcd1 sed -i 's,^data-dir: .*,data-dir: /srv/etcd,' "$CONFIG"
  runbook 09-restore --from-survivor --yes --confirm-cluster "$LAB"
  has_all_members_and_keys
  unchanged 04-cluster
}

@test 'variables and flags are read from the process too' {
  setting 'style: env'
  runbook all --yes
  unchanged all
  add_line etcd1 ETCD_UNSAFE_NO_FSYNC=true /etc/default/etcd
  on etcd1 sh -c 'systemctl restart etcd && sed -i /FSYNC/d /etc/default/etcd'
  run -1 runbook status
  [[ $output == *'etcd on etcd1 runs with unsafe-no-fsync'* ]]
  all_restarts_only etcd1

  setting 'style: flags'
  runbook all --yes
  on etcd2 sh -c "sed -i 's/ --name=/ --force-new-cluster --name=/' /etc/systemd/system/etcd.service && systemctl daemon-reload"
  run -1 runbook status
  [[ $output == *'etcd2 has force-new-cluster in /etc/systemd/system/etcd.service'* ]]
  runbook 04-cluster --restart --yes
  has_all_members_and_keys
  unchanged all
}
