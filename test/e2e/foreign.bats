#!/usr/bin/env bats
# Clusters that others built are adopted or moved, and then operated. Each test has a lab of its own. To run one:
#   node_modules/bats/bin/bats test/e2e/foreign.bats --filter Pigsty

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/unmanaged.bash
load cluster/life-cycle.bash

teardown() { lab_down; }

# edit_unit SED_SCRIPT: also restarts the member
edit_unit() {
  on etcd1 sed -i "$1" /etc/systemd/system/etcd.service
  on etcd1 sh -c 'systemctl daemon-reload && systemctl restart etcd'
}

# Runs the command that 16-move has printed for a container.
update_peer_url() {
  eventually 30 on etcd1 sh -c "/image/$(printed 'etcdctl member update' | sed "s/ADDRESS/$FIRST/")"
}

@test "F13: a guide's member in /opt/etcd, whose certificate has no loopback address, is adopted and backed up" {
  found opt_guide 1
  read_cluster
  run -0 runbook 17-adopt --yes --allow-downtime
  run -0 runbook 08-backup
  keys_survive
}

# bats test_tags=thorough
@test "F13: such a member is adopted and operated" {
  found opt_guide 1
  adopt
  operate

  # The scratch etcd has only loopback.
  managed_etcdctl del /client/first
  run -0 runbook 09-restore --snapshot "$(find backups -name '*.db' | sort | tail -n 1)" --keys /client/ --yes
  keys_survive
}

# bats test_tags=thorough
@test "three such members with one certificate are adopted and operated" {
  found opt_guide 3
  adopt
  operate
}

# bats test_tags=thorough
@test "Debian's default member is adopted, grows to three members, and is operated" {
  found debian_default 1
  adopt
  [[ $output == *'compaction will discard the old values of all keys'* ]]
  on etcd1 grep -x 'auto-compaction-retention: 1h' /etc/etcd/etcd.yaml
  add_member
  operate
}

# bats test_tags=thorough
@test "data below the home of etcd needs no chown, and a printed chown leaves etcd able to start" {
  found debian_for_patroni 1
  read_cluster
  run -10 runbook 17-adopt --dry-run --allow-downtime

  sed -i 's,dataBase: .*,dataBase: /var/lib/etcd/postgresql,' hosts.yaml
  refuses 'can change /var/lib/etcd on'
  follow 'ssh .* ch(mod|own)'
  on etcd1 systemctl restart etcd
  adopt
}

# bats test_tags=thorough
@test "a member with etcd's sample file is adopted and operated" {
  found sample_file 1
  adopt
  operate
}

# bats test_tags=thorough
@test "a member with linked certificates and the WAL inside its data directory is adopted and operated" {
  found sample_file_with_tls 1
  adopt
  operate
}

# bats test_tags=thorough
@test "Pigsty's member is adopted and operated" {
  found pigsty 1
  run -5 runbook 17-adopt --from "$FIRST"
  [[ $output == *'has authentication on'* ]]
  script -qec "$(printed 'ssh -t')" /dev/null <<<Etcd.Root
  refuses 'can change /data'
  follow 'ssh .* chmod'
  adopt
  operate
}

# bats test_tags=thorough
@test "Autobase's cluster is adopted and operated" {
  found autobase 3
  read_cluster
  [[ $output == *Nice=1* ]]
  grep -q 'initial-election-tick-advance: false' hosts.yaml
  adopt
  operate
}

# bats test_tags=thorough
@test "kubeasz's cluster is adopted and operated" {
  found kubeasz 3
  read_cluster
  [[ $output == *'will be renamed'*'will need TLS'* ]]
  adopt
  operate
}

# bats test_tags=thorough
@test "a hand-made copy of a managed member is adopted and operated" {
  found by_hand 1
  run -5 runbook 17-adopt --from "$FIRST"
  [[ $output == *'already managed'*'delete that line'* ]]
  on etcd1 sed -i 1d /etc/systemd/system/etcd.service

  run -5 runbook 17-adopt --from "$FIRST"
  [[ $output == *'with its own certificate'*'serverAuth and clientAuth'* ]]
  issue server etcd1 "DNS:etcd1,IP:$FIRST"
  write etcd1 /etc/etcd/ssl/server/tls.crt <"$THEIRS/server.pem"
  write etcd1 /etc/etcd/ssl/server/tls.key <"$THEIRS/server-key.pem"
  on etcd1 sh -c 'systemctl daemon-reload && systemctl restart etcd'
  adopt
  operate
}

# bats test_tags=thorough
@test "kubespray's member is adopted and operated" {
  found kubespray 1
  adopt
  operate
}

# bats test_tags=thorough
@test "the member of the role githubixx.etcd is adopted and operated" {
  found githubixx 1
  refuses 'can change /opt/etcd'
  follow 'ssh .* chown'
  adopt
  operate
}

# bats test_tags=thorough
@test "the member of Kubernetes the Hard Way is adopted and operated" {
  found hard_way 1
  refuses 'only on loopback'
  edit_unit "s|--listen-client-urls |&http://$FIRST:2379,|"
  adopt
  operate
}

# bats test_tags=thorough
@test "a member with the files of the rpm is adopted and operated" {
  found rpm_files 1
  read_cluster
  [[ $output == *'instead of'*:4001* ]]
  adopt

  # Only the old machine knows its own host name.
  list_new_member
  run -5 runbook 11-members --yes --allow-downtime
  [[ $output == *"can't resolve master"*'IP address in the inventory'* ]]
  sed -i "s/peerAddress: master/peerAddress: $FIRST/" hosts.yaml
  run -5 runbook 11-members --yes --allow-downtime
  [[ $output == *'cannot connect to the old address'*'remove new2 from the inventory'* ]]
  sed -i /new2:/d hosts.yaml
  # The peers get the address for clients, which ends a protection.
  run -0 runbook 11-members --yes --allow-downtime --confirm-cluster "$(cluster_name)"
  operate
}

# bats test_tags=thorough
@test "etcdadm's member is adopted and operated" {
  found etcdadm 1
  adopt
  operate
}

# bats test_tags=thorough
@test "the member of Percona's guide is adopted and operated" {
  found percona 1
  refuses 'copy that line into the unit'
  on etcd1 sh -ec 'cd /etc/systemd/system
    sed "s,^ExecStart=.*,$(tail -n 1 etcd.service.d/override.conf)," /lib/systemd/system/etcd.service >etcd.service
    rm etcd.service.d/override.conf; systemctl daemon-reload'
  adopt
  operate
}

# bats test_tags=thorough
@test "a member with etcd's own unit is adopted and operated" {
  found contrib_unit 1
  refuses 'only on loopback'
  edit_unit "/^User=/a Environment=ETCD_LISTEN_CLIENT_URLS=http://$FIRST:2379,http://127.0.0.1:2379 ETCD_ADVERTISE_CLIENT_URLS=http://$FIRST:2379"
  adopt
  operate
}

# bats test_tags=thorough
@test "the Compose member of Milvus is moved after it advertises its address, and keeps its quota" {
  found compose_milvus 1
  plan_move 'auto-compaction-mode: periodic'
  run -5 runbook 16-move --from "$OLD" --yes
  [[ $output == *'which other machines cannot reach'* ]]
  compose_milvus --listen-peer-urls=http://0.0.0.0:2380 --advertise-client-urls="$OLD"
  update_peer_url

  run -5 runbook 16-move --from "$OLD" --yes
  sed -i "s/^      config:$/&\n        $(grep -o 'quota-backend-bytes: [0-9]*' <<<"$output")/" "$INVENTORY"
  move
  operate
}

# bats test_tags=thorough
@test "the Compose member of APISIX is refused with v2 keys, and is moved without the v2 API" {
  found compose_apisix 1
  on etcd1 curl -fsS -X PUT http://127.0.0.1:2379/v2/keys/service/pg/config -d value=x
  plan_move 'auto-compaction-mode: periodic'
  run -5 runbook 16-move --from "$OLD" --yes
  [[ $output == *'which other machines cannot reach'* ]]
  reachable=(ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380 ETCD_ADVERTISE_CLIENT_URLS="$OLD")
  compose_apisix "${reachable[@]}"
  update_peer_url

  run -5 runbook 16-move --from "$OLD" --yes
  [[ $output == *'has keys in the v2 API'*'remove enable-v2'* ]]
  compose_apisix "${reachable[@]}" ETCD_ENABLE_V2=
  eventually 30 on etcd1 "${CTL[@]}" endpoint health
  move
  operate
}
