#!/usr/bin/env bats
# examples/production.yaml goes through its whole life, while three clients write through the virtual IP.
# Two clients connect for each write. The third has default settings, and keeps its connection, a watch and a lease.
# The operator follows docs/production.md, and then only the commands that the runs print. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load cluster/production.bash

setup_file() { life_cycle_lab "e2e-production-$(firewall_tool)"; }

# life_cycle_lab NAME
life_cycle_lab() {
  export TO=${ETCD_RUNBOOKS_ETCD:-3.5.16}
  FROM=$(minor_before "$TO") || FROM=$TO
  export FROM
  example_lab "$1" --etcd "$FROM" --members 12 --lbs 6
}

teardown_file() { remove_example; }

setup() { continue_example; }
teardown() { note_failure; }

voters() { admin member list | awk -F', ' '$6 == "false" { print $3 }' | sort | xargs; }
id_of() { admin member list | awk -F', ' -v name="$1" '$3 == name { print $1 }'; }

@test "H6: init.ts and all.ts set the example up" {
  start_stranger
  set_up_example
  [ "$(stat -c %a monitoring/main/alerts.yml)" = 644 ]
  holds
  # The stranger would notice an open port.
  echo "$NET.11/22" | at $STORE sh -c 'cat >>/root/ports'
  eventually 10 at $STORE grep /22 /root/reached
  edit ''
  at $STORE sh -c 'sleep 2 && rm /root/reached'
}

@test "H6: the cluster is upgraded to the next minor version" {
  [ "$FROM" != "$TO" ] || skip "needs a release in test/lab/mirror that can be upgraded to $TO"
  wanted "$TO"
  use_lab_release
  operate 10-upgrade
  [ "$(admin endpoint status | grep -c ", $TO, ")" = 3 ]
  holds
}

@test "H6: a machine with a new address replaces a dead member" {
  destroy 13
  give etcd3 14
  advised 11-members
  [[ $(admin member list) == *"etcd3, https://$NET.14:2380"* ]]
  grep -F "$NET.14:2381" monitoring/main/targets.json
  holds
}

@test "H6: a new member replaces the healthy leader" {
  admin move-leader "$(id_of etcd1)"
  edit "s/^      etcd1: .*/      etcd4: $NET.15/"
  operate 11-members
  [ "$(voters)" = 'etcd2 etcd3 etcd4' ]
  holds
}

@test "H6: a member whose old address is gone moves, and keeps its data" {
  id=$(id_of etcd2)
  as_root etcd2 sh -c "ip address del $NET.12/24 dev eth0 && ip address add $NET.52/24 dev eth0"
  sed -n "s/^$NET.12 /$NET.52 /p" "$LAB_KEYS/known_hosts" >>"$LAB_KEYS/known_hosts"
  give etcd2 52
  advised 11-members
  [[ $(admin member list) == *"$id, started, etcd2, https://$NET.52:2380"* ]]
  grep -F "$NET.52:2381" monitoring/main/targets.json
  holds
}

@test "H6: the cluster grows to five members" {
  edit "/^    members:/a\\      etcd5: $NET.16\\n      etcd6: $NET.17"
  operate 11-members
  [ "$(voters)" = 'etcd2 etcd3 etcd4 etcd5 etcd6' ]
  holds
}

@test "H6: the cluster shrinks to three members" {
  edit '/^      etcd[46]:/d'
  operate 11-members
  [ "$(voters)" = 'etcd2 etcd3 etcd5' ]
  run -1 grep etcd6 monitoring/main/targets.json
  holds
}

@test "H6: a new machine replaces the dead load balancer that had the virtual IP" {
  at 101 ip -o address | grep -qF "$NET.200/" && holder=lb1 || holder=lb2
  destroy "$(machine_of $holder)"
  eventually 30 both_wrote_since "$(now)"
  give $holder 103
  operate all
  holds
}

@test "H6: both CAs are replaced" {
  old=$(cat pki/main/{client,peer}-ca.crt)
  operate 12-rotate-certificates --ca
  operate 12-rotate-certificates --finish --clients-updated
  for member in $(listed etcd); do run ! grep -Fxf <(grep -v -e ----- <<<"$old" | head -n 1) <(at "$member" cat /etc/etcd/ssl/{client,peer}-ca.crt); done
  holds
}

@test "H6: all machines reboot" {
  boots() { for machine in $(listed etcd) $(listed lb); do at "$machine" cat /proc/sys/kernel/random/boot_id; done; }
  before=$(boots)
  operate 18-reboot
  run ! grep -Fxf <(boots) <<<"$before"
  holds
}

@test "H6: writes come back after NOSPACE" {
  run ! at "$(first_member)" sh -ec 'for _ in $(seq 100); do head -c 1000000 /dev/zero | /opt/etcd/bin/etcdctls put /large; done'
  [[ $output == *'database space exceeded'* ]]
  advised 14-maintenance
  holds
}

@test "H6: a backup is restored" {
  before=$(now)
  answered 08-backup --now
  eventually 30 both_wrote_since "$(now)"
  operate 09-restore --snapshot latest
  [[ $output == *'writes that the snapshot lacks'*'Restart: reports'* ]]
  accept_loss_since "$before"
  [ -s "$CLIENTS/accepted" ]
  holds
}

@test "H6: one survivor restores the cluster onto new machines" {
  # The survivor may lack the writes of the last moment.
  before=$(now)
  destroy "$(machine_of etcd3)" "$(machine_of etcd5)"
  give etcd3 18
  give etcd5 19
  advised '09-restore --from-survivor'
  accept_loss_since "$((before - 1000000))"
  holds
}

@test "H6: hosts.yaml and secrets/ are enough to rebuild everything from restic" {
  rebuild_on etcd2:20 etcd3:21 etcd5:22 lb1:104 lb2:105
  holds
}

@test "H6: the cluster is removed, and its data stays" {
  operate 19-remove
  echo "# $(wc -l <"$CLIENTS/acknowledged") acknowledged writes, etcd $FROM to $TO" >&3
  for machine in $(listed etcd); do at "$machine" sh -c 'ls /var/lib/etcd/*.removed-*/member/snap/db'; done
  for machine in $(listed etcd) $(listed lb); do
    run ! at "$machine" sh -c 'systemctl is-active etcd haproxy keepalived || { nft list tables; ufw show added; } | grep runbooks'
  done
  run -0 at $STORE cat /root/reached
  [ -z "$output" ]
}
