#!/usr/bin/env bats
# Two load balancers with a virtual IP.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/writer.bash

setup_file() {
  lab_up e2e-virtual --lbs 2
  export VIRTUAL
  VIRTUAL=$(address lb1 | sed 's/[0-9]*$/100/')
}

teardown_file() {
  stop_writing
  lab_down
}

# virtual VALUE: the lab's inventory with this virtualAddress
virtual() { alter "/^    loadBalancers:\$/i\\    virtualAddress: $1"; }

# holders: prints the load balancers that hold the virtual IP
holders() {
  local balancer
  for balancer in lb1 lb2; do
    [ -z "$(on "$balancer" ip -o addr show to "$VIRTUAL")" ] || echo "$balancer"
  done
}

other() { [ "$1" = lb1 ] && echo lb2 || echo lb1; } # BALANCER

holds() { [ "$(holders)" = "$1" ]; } # BALANCER is the only holder

has() { on "$1" ip -o addr show to "$VIRTUAL" | grep -q .; } # BALANCER

# client WORDS…: runs etcdctl against the virtual IP
client() { etcdctls etcd1 --endpoints="https://$VIRTUAL:2379" "$@"; }

@test "C3: a virtual IP that another machine uses is refused" {
  gateway=${VIRTUAL%.*}.1
  virtual "$gateway"
  run -5 runbook 07-haproxy --yes
  [[ $output == *"$gateway already belongs to another machine"*'nothing was changed'* ]]
}

@test "C3: one load balancer gets the virtual IP, and clients reach the cluster through it" {
  virtual "$VIRTUAL"
  runbook all --yes
  holder=$(holders)
  [[ $holder == lb[12] ]]
  [ "$(client put /virtual yes)" = OK ]
  run -0 runbook status
  [[ $output == *"$VIRTUAL is on $holder"* ]]
  unchanged all
}

@test "C3: the virtual IP moves after a power cut, and a TLS client loses no write" {
  holder=$(holders)
  start_writing --through "$VIRTUAL"
  fault kill "$holder"
  eventually 30 has "$(other "$holder")"
  written=$(acknowledged)
  eventually 30 acknowledged_since $((written + 20))
  fault start "$holder"
  nothing_lost
}

@test "C3: the recovered host does not take the virtual IP back" {
  holder=$(holders)
  back=$(other "$holder")
  eventually 60 on "$back" systemctl is-active keepalived haproxy
  unchanged all
  run -0 runbook status
  [[ $output == *"$VIRTUAL is on $holder"* ]]
  run ! on "$back" sh -c 'journalctl -b -u keepalived -o cat | grep "Entering MASTER"'
}

@test "C3: the virtual IP moves when HAProxy stops, and does not move back when 07 starts it" {
  holder=$(holders)
  on "$holder" systemctl stop haproxy
  eventually 30 holds "$(other "$holder")"
  [ "$(client put /moved yes)" = OK ]
  run -1 runbook status
  [[ $output == *"HAProxy on $holder is not running"* ]]
  runbook 07-haproxy
  holds "$(other "$holder")"
  runbook status
}

@test "C3: the virtual IP leaves a host that cannot reach the members" {
  holder=$(holders)
  fault partition "$holder" --peers
  eventually 30 has "$(other "$holder")"
  eventually 30 holds "$(other "$holder")"
  fault heal "$holder"
  # HAProxy needs two good checks to mark a member as up.
  eventually 30 runbook status
}

@test "C3: a new setting is reloaded on the holder last, and the virtual IP does not move" {
  holder=$(holders)
  before=$(on "$holder" systemctl show -p MainPID --value keepalived)
  virtual "{ address: $VIRTUAL, prefix: 24 }"
  run -10 runbook 07-haproxy --dry-run
  [[ $output == *"+        $VIRTUAL/24 dev eth0"*"order: $(other "$holder"), $holder;"* ]]
  runbook 07-haproxy
  [[ $(on "$holder" ip -o addr show to "$VIRTUAL") == *"$VIRTUAL/24 "* ]]
  holds "$holder"
  [ "$(on "$holder" systemctl show -p MainPID --value keepalived)" = "$before" ]
  unchanged 07-haproxy
}

@test "C3: a configuration that keepalived rejects is not applied" {
  virtual "{ address: $VIRTUAL, interface: eth7 }"
  before=$(holders)
  run -1 runbook 07-haproxy
  [[ $output == *'eth7'*"doesn't exist"*'failed validation'* ]]
  holds "$before"
  virtual "{ address: $VIRTUAL, prefix: 24 }"
  unchanged 07-haproxy
}

@test "C3: status reports two holders of the virtual IP, and a stopped keepalived" {
  holder=$(holders)
  standby=$(other "$holder")
  # The host keeps the virtual IP, but stops advertising it.
  on "$holder" systemctl kill -s STOP keepalived
  eventually 30 has "$standby"
  run -1 runbook status
  on "$holder" systemctl kill -s CONT keepalived
  [[ $output == *"lb1 and lb2 hold $VIRTUAL at the same time"*'IP protocol 112'* ]]
  eventually 30 one_holds
  standby=$(other "$(holders)")
  on "$standby" systemctl stop keepalived
  run -1 runbook status
  [[ $output == *"keepalived on $standby is not running"* ]]
  runbook 07-haproxy
  runbook status
}

one_holds() { [[ $(holders) == lb[12] ]]; }

@test "C3: removing virtualAddress removes the virtual IP and stops keepalived, after confirmation" {
  alter
  run -5 runbook 07-haproxy --yes
  [[ $output == *'Not ending the virtual IP'* ]]
  one_holds
  runbook 07-haproxy --yes --confirm-cluster "$LAB"
  [ -z "$(holders)" ]
  for balancer in lb1 lb2; do
    run ! on "$balancer" systemctl is-active keepalived
    run ! on "$balancer" sh -c 'ls /etc/keepalived/keepalived.conf /usr/libexec/keepalived/etcd-balancer'
  done
  unchanged 07-haproxy
}

@test "C3: an unmanaged keepalived is not changed" {
  on lb2 sh -c 'echo "# by hand" >/etc/keepalived/keepalived.conf'
  unchanged 07-haproxy
  virtual "$VIRTUAL"
  run -5 runbook all --yes
  [[ $output == *'/etc/keepalived/keepalived.conf was not written by these runbooks, on lb2'* ]]
  [ "$(on lb2 cat /etc/keepalived/keepalived.conf)" = '# by hand' ]
}
