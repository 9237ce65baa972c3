#!/usr/bin/env bats
# Ports, paths, addresses and `install` change on a cluster with a firewall, while clients write through HAProxy.
# test/unit/promises/edits has every key of the inventory, on simulated hosts.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/writer.bash

setup_file() {
  lab_up e2e-edits --second-nic
  echo '    firewall: nftables' >>"$INVENTORY"
  apply
  alter
}
setup() { alter && start_writing --through "$(address lb1)" --rate 5; }
teardown() { stop_writing; }
teardown_file() { lab_down; }

apply() { runbook all --yes --confirm-cluster "$LAB" "$@"; }

# The clients, a scheduled backup and etcdctl in a login shell work.
works() {
  eventually 30 acknowledged_since "$(acknowledged)"
  on etcd3 sh -c 'systemctl reset-failed; systemctl start etcd-backup'
  on etcd3 sh -lc 'etcdctl endpoint health'
}

applied() {
  apply "$@"
  works
  runbook status
  unchanged all
}

taken_back() {
  alter
  applied "$@"
  nothing_lost
}

@test "new ports are refused by single runbooks, and applied by the command that they name" {
  setting 'clientPort: 2479\n      peerPort: 2480\n      metricsPort: 2481'
  for name in 04-cluster 06-tls 07-haproxy 08-backup 18-reboot all; do
    run -5 runbook "$name" --yes
    printed '.*all.ts .*--allow-downtime'
  done
  run -0 runbook status
  [[ $output == *'etcd.clientPort is 2479 in the inventory'* ]]
  runbook 08-backup --now
  on etcd3 systemctl stop etcd
  run -5 runbook 04-cluster
  works

  applied --allow-downtime
  each sh -c '! { ss -Hltn; nft list ruleset; } | grep -E "(:|dport )23(79|80|81) "'
  taken_back --allow-downtime
}

@test "new directories for the binaries, the backups and the metrics are applied" {
  on etcd3 mkdir -p /var/lib/prometheus/node-exporter /srv/metrics
  works
  on etcd3 test -s /var/lib/prometheus/node-exporter/etcd.prom
  alter '/^    install:$/a\      directory: /srv/etcd\n      bin: /usr/local/bin'
  printf '    %s\n' 'backup: { directory: /srv/backups }' 'monitoring: { textfiles: /srv/metrics }' >>"$INVENTORY"
  run -5 runbook 06-tls
  runbook 01-install
  works

  applied
  on etcd3 sh -c 'ls /srv/backups/*/*.db /srv/metrics/etcd.prom'
  [ -z "$(on etcd3 find /opt/etcd/bin /var/lib/prometheus/node-exporter -mindepth 1)" ]
  each sh -c '! grep -r "^[^#]*/opt/etcd" /etc/systemd/system /etc/profile.d /usr/local/bin/etcdctls /srv/etcd/libexec'

  # This looks like an old inventory.
  alter
  run -5 apply
  follow 'ssh .* mv -T'
  taken_back
}

@test "new directories for the data are refused, with the guide" {
  for key in dataBase walBase; do
    setting "$key: /srv/data"
    run -5 apply
    [[ $output == *docs/bigger-disk.md* ]]
  done
  taken_back
}

@test "a new address and a new peer address are applied" {
  old=$(address etcd3) new=${old/10.213./10.212.} other=$(address etcd2)
  sed -i "/^$old /{p;s//$new /}" "$LAB_KEYS/known_hosts"
  # Each machine has both networks, and the route chooses the source address.
  alter "s/: $old\$/: { address: $new, addresses: [$old] }/
    s/: $other\$/: { address: $other, peerAddress: ${other/10.213./10.212.} }/
    s/etcd1: 10.213.\(.*\)/etcd1: { address: 10.213.\1, addresses: [10.212.\1] }/"
  for name in 06-tls 07-haproxy 10-upgrade; do run -5 runbook "$name" --yes; done

  applied
  on lb1 grep "server etcd3 $new:" /etc/haproxy/haproxy.cfg
  on etcd3 sh -c "! ss -Hltn | grep $old:23"

  alter
  runbook 11-members --yes --confirm-cluster "$LAB"
  each sh -c "! nft list ruleset | grep -wF $new"
  taken_back
}

@test "a restore refuses a pending port, and works with the setting that it names" {
  runbook 08-backup --now
  setting 'peerPort: 2480'
  run -5 runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  [[ $output == *'set etcd.peerPort: 2380'* ]]
  setting 'peerPort: 2380'
  runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  works
}

@test "a removed load balancer stops with the printed command" {
  alter '/loadBalancers:/,+1d'
  run -0 apply
  on lb1 sh -c "$(printed 'systemctl .* haproxy')"
  on lb1 sh -c '! ss -Hltn | grep :2379'
  runbook status
  unchanged all
}
