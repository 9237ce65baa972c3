#!/usr/bin/env bats
# Layouts with awkward owners, modes and networks are adopted. The only steps by hand are those that 17-adopt prints.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/unmanaged.bash
load cluster/life-cycle.bash

teardown() { lab_down; }

serves() { [ "$(on etcd1 "${CTL[@]}" get --prefix /client/)" = "$KEYS" ] && on etcd1 "${CTL[@]}" put /alive yes; }

processes() { for host in $THEIR_HOSTS; do on "$host" systemctl show -p MainPID,ActiveState etcd; done; }

# etcd notices a lost permission only when it purges old files, every 30 s. So this check needs a fixed time.
keeps_serving() {
  local before
  eventually 30 serves
  before=$(processes)
  sleep 60
  [ "$(processes)" = "$before" ]
  serves
  for host in $THEIR_HOSTS; do on "$host" timeout 60 systemctl restart etcd; done
  eventually 30 serves
}

listens_only_in_private_network() {
  for host in $THEIR_HOSTS; do
    [ "$(on "$host" ss -Hltnp | awk '/"etcd"/ && !/ 127[.]/ { sub(":[0-9]+$", "", $4); print $4 }' | sort -u)" = "$(private_address "$host")" ]
  done
}

peer_port_is_on_loopback() { [ "$(on etcd1 ss -Hltn sport 2380 | awk '{ print $4 }')" = 127.0.0.1:2380 ]; }

@test "secrets that only their directories protect stay private, and a peer port stays on loopback" {
  found closed_directories 1
  refuses 'profile.d/etcd.sh was not written'
  follow ssh
  on etcd1 mv /etc/profile.d/etcd.sh /root
  keeps_serving

  adopt
  peer_port_is_on_loopback
  for secret in env snapshot.db.gz ssl/{etcd-key.pem,admin.der,password}; do
    run -1 on etcd1 runuser -u nobody -- test -r "/etc/etcd/$secret"
  done

  # Managed files do not count. A file that the operator has added does.
  runbook all --yes --allow-downtime
  on etcd1 sh -c 'chmod 750 /etc/etcd /opt/etcd && chgrp etcd /etc/etcd /opt/etcd && echo hidden >/etc/etcd/notes'
  run -5 runbook all --yes
  [[ $output == *'/etc/etcd protects 1 unmanaged file'*/etc/etcd/notes* ]]
  follow ssh
  runbook all --yes
  run -1 on etcd1 runuser -u nobody -- test -r /etc/etcd/notes
}

@test "a member of the user k8s gets its data back in a rollback, and is adopted without a step by hand" {
  found k8s_user 1
  read_cluster
  sed -i 's/^      config:$/&\n        cipher-suites: [TLS_OF_TOMORROW]/' hosts.yaml
  run -1 runbook 17-adopt --yes --allow-downtime
  [[ $output == *'is rolled back and healthy'* ]]
  serves

  sed -i /TLS_OF_TOMORROW/d hosts.yaml
  adopt
  [ -z "$(on etcd1 find /var/lib/etcd -user k8s)" ]
  keeps_serving
}

@test "Vitastor's member is adopted after the printed rename, and stays in its private network" {
  found vitastor 1 --second-nic
  run -5 runbook 17-adopt --from "$FIRST"
  [[ $output == *'rename the unit'*16-move* ]]
  follow ssh
  keeps_serving

  read_cluster
  printed 'Host(Name)? ' >>"$BATS_TEST_TMPDIR/ssh_config"
  adopt
  listens_only_in_private_network
  keeps_serving
}

@test "Bitnami's member is adopted after the printed command has switched authentication off" {
  found bitnami 1
  run -5 runbook 17-adopt --from "$FIRST"
  [[ $output == *'has authentication on'* ]]
  script -qec "$(printed ssh)" /dev/null <<<Bitnami.Root
  keeps_serving
  adopt
  keeps_serving
}

@test "DigitalOcean's cluster is adopted after the printed chmod, and stays in its private network" {
  found digitalocean 3 --second-nic
  refuses '/opt/etcd/bin protects 2 unmanaged files'
  follow ssh
  adopt
  listens_only_in_private_network
  keeps_serving
}

@test "TPA's cluster is adopted after the printed chmod, and keeps its host names" {
  found tpa 3
  refuses '/etc/etcd protects 1 unmanaged file'
  follow ssh
  adopt
  [ "$(on etcd1 "${CTL[@]}" member list | grep -c 'http://etcd.:12380, http://etcd.:12379')" = 3 ]
  keeps_serving
}

@test "Debian's member with its data below the home of etcd is adopted without a step by hand" {
  found debian_for_patroni 1
  adopt
  peer_port_is_on_loopback
  keeps_serving
}

@test "the commands of one dry run remove several blockers, and a killed adoption of the user k8s resumes" {
  found k8s_user 1
  on etcd1 sh -c 'chown k8s /opt && chmod 700 /opt && install -d -m 777 /var/backups'
  refuses 'can change /opt'
  follow ssh
  keeps_serving

  begin 17-adopt --yes --allow-downtime
  eventually 120 on etcd1 test -L /var/lib/etcd/member
  kill_run
  run -0 runbook 17-adopt --yes --allow-downtime --wait 2m
  serves
}

@test "an etcd that was started with nohup is adopted by the printed steps, and 16-move changes nothing" {
  local unit=/etc/systemd/system/etcd.service
  found nohup_etcd 1
  plan_move 'max-txn-ops: 256'
  for flag in --dry-run --yes; do
    run -5 runbook 16-move --from "$OLD" $flag
    [[ $output == *'the connection was refused'*'only on loopback'* ]]
  done
  on etcd2 test ! -e /opt/etcd
  rm "$INVENTORY"

  run -5 runbook 17-adopt --from "$FIRST"
  printed '(\[[A-Z]|[A-Za-z]+=)' | write etcd1 $unit
  follow ssh
  serves

  refuses 'only on loopback'
  printed Environment= | on etcd1 sed -i '/^.Service/r /dev/stdin' $unit
  follow ssh
  adopt
  peer_port_is_on_loopback
  on etcd1 test -d /var/lib/etcd/default.etcd/member/snap
  run -0 runbook status
}
