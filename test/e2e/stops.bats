#!/usr/bin/env bats
# What a stop of etcd would harm: Patroni, and the programs on the members' machines.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load cluster/offer.bash

setup_file() {
  lab_up e2e-stops --lbs 2
  export VIRTUAL
  VIRTUAL=$(address lb1 | sed 's/[0-9]*$/100/')
  alter "/^    loadBalancers:/i\\    virtualAddress: $VIRTUAL"
  runbook all --yes
}
teardown_file() { lab_down; }

SSL=/etc/etcd/ssl
WATCH="--cacert=$SSL/client-ca.crt --cert=$SSL/client/tls.crt --key=$SSL/client/tls.key watch /nothing"

# service HOST NAME LINE…: writes a unit with these lines, enables it, and starts it
service() {
  printf '%s\n' '[Install]' WantedBy=multi-user.target '[Service]' "${@:3}" |
    on "$1" sh -c 'cat >"/etc/systemd/system/$0.service" && systemctl daemon-reload && systemctl enable --now --no-block "$0"' "$2"
}

# has_clients HOST NUMBER: whether this many programs other than etcd are connected
has_clients() { [ "$(on "$1" ss -Htnp state established dport 2379 | grep -v '"etcd"' | grep -o 'pid=[0-9]*' | sort -u | wc -l)" -ge "$2" ]; }

boots() { for host in etcd1 etcd2 etcd3; do on $host cat /proc/sys/kernel/random/boot_id; done; }

@test "a Patroni is found in any namespace, also among many other keys" {
  on etcd1 bash -lc 'head -c 1000000 /dev/urandom >/tmp/value; for n in $(seq 120); do etcdctl put /data/$n/blob </tmp/value || exit; done'
  for key in config initialize leader; do etcdctls etcd1 put "/data/5/pg/main/$key" '{}'; done
  etcdctls etcd1 put /data/5/pg/main/members/a '{"version":"3.0.2"}'
  run -0 runbook status
  [[ $output == *'Patroni 3.0.2 (/data/5/pg/main/) can demote'* ]]
  run runbook 04-cluster --restart --dry-run
  [[ $output == *'(/data/5/pg/main/) can demote'* ]]

  etcdctls etcd1 del --prefix /data/
  run -0 runbook status
  [[ $output != *Patroni* ]]
}

@test "an idle client, a job and a client that moves to another member do not delay a restart" {
  hold="/bin/bash -c 'exec 3<>/dev/tcp/127.0.0.1/2379; exec sleep infinity'"
  on etcd2 cp /opt/etcd/bin/etcdctl /usr/local/bin/kube-apiserver
  service etcd2 idle Restart=on-failure "ExecStart=$hold"
  service etcd2 job Type=oneshot "ExecStart=$hold"
  service etcd2 moving "ExecStart=/usr/local/bin/kube-apiserver --endpoints=https://$VIRTUAL:2379 $WATCH"
  on etcd2 systemd-run --quiet bash -c 'exec 3<>/dev/tcp/127.0.0.1/2379; cat <&3; exit 1'
  eventually 20 has_clients etcd2 4

  run -0 runbook 04-cluster --restart --yes --limit etcd1,etcd2 --verbose
  [[ $output == *'/var/lib/etcd-runbooks/clients'* ]]
  run ! on etcd2 test -e /var/lib/etcd-runbooks/clients
  on etcd2 systemctl disable --now job moving
  runbook 18-reboot --yes --limit etcd2
  on etcd2 systemctl disable --now idle
}

@test "a service that a restart breaks stops this run and the next, until the printed command" {
  service etcd3 fragile "ExecStart=/bin/bash -c 'exec 3<>/dev/tcp/127.0.0.1/2379; cat <&3'"
  eventually 20 has_clients etcd3 1
  run -1 runbook 04-cluster --restart --yes --limit etcd3
  [[ $output == *'fragile.service on etcd3 does not run'* ]]
  run -1 runbook status
  [[ $output == *'fragile.service on etcd3 does not run'* ]]
  before=$(pids)
  run -5 runbook 04-cluster --restart --yes
  [ "$(pids)" = "$before" ]
  follow 'ssh .* rm '
  on etcd3 systemctl disable fragile
  runbook 04-cluster --restart --yes --limit etcd1
}

@test "if kube-apiserver fails at the next boot, only one machine reboots" {
  for host in etcd1 etcd2 etcd3; do
    on $host cp /opt/etcd/bin/etcdctl /usr/local/bin/kube-apiserver
    # Like kubelet, the unit keeps running.
    service $host kubelet "ExecStart=/bin/sh -c 'while sleep 1; do test -e /broken || kube-apiserver $WATCH --endpoints=https://127.0.0.1:2379; done'"
    eventually 20 has_clients $host 1
    on $host touch /broken
  done
  before=$(boots)
  for _ in first second; do
    run -1 runbook 18-reboot --yes
    [[ $output =~ kube-apiserver\ on\ etcd.\ is\ not\ connected ]]
    [ "$(boots | grep -cvxF "$before")" = 1 ]
  done
  for host in etcd1 etcd2 etcd3; do on $host rm /broken; done
  runbook 18-reboot --yes --limit etcd1,etcd2,etcd3
  [ "$(boots | grep -cvxF "$before")" = 3 ]
}

@test "a unit that depends on HAProxy runs again after an upgrade without a reboot" {
  holder=$(for host in lb1 lb2; do [ -z "$(on $host ip -o addr show to "$VIRTUAL")" ] || echo $host; done)
  service "$holder" pooler 'ExecStart=/bin/sleep infinity' '[Unit]' Requires=haproxy.service
  offer "$holder" sample 1
  on "$holder" dpkg -i /srv/apt/sample-1.deb
  offer "$holder" sample 2
  run -0 runbook 18-reboot --yes --upgrade --if-needed --limit "$holder"
  [[ $output == *"also stops pooler.service ($holder)"* ]]
  [ -z "$(on "$holder" ip -o addr show to "$VIRTUAL")" ]
  on "$holder" systemctl is-active pooler
}
