#!/usr/bin/env bats
# Real reboots of three members and two load balancers. lb2 shares the machine of etcd3.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load cluster/offer.bash
load clients/patroni.bash
load clients/writer.bash

setup_file() {
  lab_up e2e-reboot --etcd 3.4.23
  export VIRTUAL
  VIRTUAL=$(address lb1 | sed 's/[0-9]*$/100/')
  alter "s/from: mirror/from: package/; /^      url:/d; /^      sha256:/d
    /^    loadBalancers:/i\\    virtualAddress: $VIRTUAL\n    haproxy: { port: 2479 }
    /^    members:/i\\    access: { pg: { patroni: /service/ } }\n    authentication: false
    /^      lb1:/a\\      lb2: $(address etcd3)"
  runbook all --yes
}

teardown_file() {
  stop_writing
  lab_down
}

setup() { BEFORE=$(boots); }

boots() { for host in $HOSTS; do echo "$host $(on "$host" cat /proc/sys/kernel/random/boot_id)"; done; }

# rebooted: prints the machines whose boot ID differs from $BEFORE
rebooted() { boots | grep -vxF "$BEFORE" | cut -d ' ' -f 1 | xargs; }

@test "G7: no machine reboots in a dry run, without need, or if quorum would be lost" {
  run -10 runbook 18-reboot --dry-run
  unchanged 18-reboot --if-needed
  on etcd2 systemctl stop etcd
  run -5 runbook 18-reboot --yes
  [[ $output == *'etcd2 is down'*'(2 needed)'* ]]
  on etcd2 systemctl start etcd
  [ -z "$(rebooted)" ]
}

@test "G7: --upgrade keeps etcd and changed files, and --if-needed reboots only the machine that needs it" {
  for host in etcd1 etcd2; do
    offer $host sample 1
    on $host sh -c 'dpkg -i /srv/apt/sample-1.deb && echo mine >/etc/sample.conf'
  done
  offer etcd1 etcd-server 9
  offer etcd1 sample 2 'test -e /repaired && touch /run/reboot-required'
  offer etcd2 sample 2
  run -1 runbook 18-reboot --yes --upgrade --if-needed
  [[ $output == *'etcd1 may be partly upgraded'* && -z $(rebooted) ]]
  on etcd1 touch /repaired
  runbook 18-reboot --yes --upgrade --if-needed
  [ "$(rebooted)" = etcd1 ]
  for host in etcd1 etcd2; do
    [[ $(on $host sh -c 'dpkg-query -W etcd-server sample; cat /etc/sample.conf' | xargs) == 'etcd-server 3.4.23'*' sample 2 mine' ]]
  done
  unchanged 18-reboot --upgrade --if-needed
}

@test "G7: the virtual IP moves first, and a machine that does not come back stops the run" {
  [ -n "$(on lb1 ip -o addr show to "$VIRTUAL")" ] || on etcd3 systemctl restart keepalived
  eventually 10 on lb1 sh -c "ip addr | grep $VIRTUAL"
  exec {idle}<>"/dev/tcp/$VIRTUAL/2479"
  on lb1 touch /etc/ssh/sshd_not_to_be_run
  run -3 runbook 18-reboot --yes --limit lb1 --boot-timeout 8s
  [[ $output == *'lb1 is not back 8 s after its reboot'* ]]
  on etcd3 sh -c "ip addr | grep $VIRTUAL"
  # An idle connection, like a watch, must be closed. Otherwise its client would wait for ever.
  run timeout 1 cat <&$idle
  [ "$status" != 124 ]
  eventually 60 as_root lb1 sh -c 'rm -f /etc/ssh/sshd_not_to_be_run && systemctl start ssh'
  unchanged 18-reboot --limit lb1
  [ "$(rebooted)" = lb1 ]
}

@test "G7: each machine reboots once, also if the run is killed; no write is lost, and Patroni, paused as advised, is not demoted" {
  runbook 13-client-access --yes
  patroni_up "$ROOT/test/lab/pki/$LAB/access/pg"
  run -5 runbook 18-reboot --yes
  [[ $output == *'etcd 3.4.23 aborts open requests'* && -z $(rebooted) ]]
  refusal=$output
  follow_patronictl pause
  start_writing
  begin 18-reboot --yes
  eventually 120 happened 'to boot' 2
  read -r first second < <(grep -o '[a-z0-9]* to boot' "$EVENTS" | cut -d ' ' -f 1 | xargs)
  run -75 on "$first" flock -n -E 75 /run/etcd-runbooks/lock true
  kill_run
  eventually 60 on "$second" grep -v "$(sed -n "s/^$second //p" <<<"$BEFORE")" /proc/sys/kernel/random/boot_id

  BEFORE=$(boots)
  runbook 18-reboot --yes
  [ "$(xargs -n 1 <<<"$first $second $(rebooted)" | sort | xargs)" = "$HOSTS" ]
  nothing_lost
  eventually 30 shows_leader
  output=$refusal follow_patronictl resume
  not_demoted
  unchanged all
}
