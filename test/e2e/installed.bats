#!/usr/bin/env bats
# Breaks each row of "What can stop working" in docs/troubleshooting.md, and follows the advice of status.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load pki/shorten.bash

TEN_DAYS=900000

setup_file() {
  lab_up e2e-installed
  export VIRTUAL
  VIRTUAL=$(address lb1 | sed 's/[0-9]*$/100/')
  cd "$BATS_FILE_TMPDIR" || return
  (umask 077 && echo secret >password)
  ssh-keygen -q -t ed25519 -N '' -f key
  ssh-keyscan -t ed25519 "$(address lb1)" >hosts
  on lb1 sh -c 'useradd -m -p "*" store && mkdir ~store/.ssh && cat >~store/.ssh/authorized_keys' <key.pub
  cat >>"$INVENTORY" <<EOF
    virtualAddress: $VIRTUAL
    firewall: nftables
    access: { shop: { write: [/shop/] } }
    backup:
      schedule: yearly
      elsewhere:
        { repository: "sftp:store@$(address lb1):etcd", passwordFile: $PWD/password, identityFile: $PWD/key, knownHostsFile: $PWD/hosts }
EOF
  runbook all --yes --confirm-cluster "$LAB"
}
teardown_file() { lab_down; }

has_no_finding() { runbook status --json | grep -o '"findings":.*' | tee /dev/stderr | grep -q '^"findings":\[\]'; }
teardown() { eventually 30 has_no_finding; }

# reports TEXT…: status prints each text
reports() {
  local text
  run runbook status
  echo "$output"
  for text; do [[ $output == *"$text"* ]] || return; done
}

# advised RUNBOOK [FLAG…]: status has named this runbook, so run it
advised() { [[ $output == *"/$1.ts"* ]] && runbook "$@" --yes; }

haproxy_does() { on lb1 curl -s --unix-socket /run/haproxy/admin.sock "gopher://localhost/_${1// /%20}"; }

@test "etcd is stopped, disabled, or has lost its binary" {
  on etcd1 systemctl stop etcd
  reports '✗ etcd1 does not answer'
  advised 04-cluster
  on etcd2 systemctl disable etcd
  on etcd3 sh -c 'rm "$(readlink -f /opt/etcd/bin/etcd)"'
  reports '! etcd.service on etcd2 is not enabled' '/etcd is missing on etcd3'
  advised 01-install
  follow 'ssh.*enable'
}

@test "the certificates of the hosts and a CA expire" {
  shorten_on etcd1 /etc/etcd/ssl/server/tls.crt client $TEN_DAYS
  shorten_on etcd2 /etc/etcd/ssl/peer/tls.crt peer $TEN_DAYS
  shorten_on etcd3 /etc/etcd/ssl/client/tls.crt client $TEN_DAYS
  shorten_on lb1 /etc/haproxy/etcd/check/tls.crt client $TEN_DAYS
  on lb1 sh -ec 'cd /etc/haproxy/etcd/check; pem=$(cat tls.crt; sed -n "/BEGIN .*KEY/,\$p" tls.pem); echo "$pem" >tls.pem; systemctl reload haproxy'
  reports 'certificate on '{etcd1,etcd2,etcd3,lb1}' expires in 10 days'
  advised 05-pki
  fingerprint=$(certificate lb1 /etc/haproxy/etcd/check/tls.pem -fingerprint -sha1 | sed 's/.*=//; s/://g')
  haproxy_does 'show ssl cert /etc/haproxy/etcd/check/tls.pem' | grep -F "${fingerprint:?}"
  unchanged 07-haproxy
  on lb1 cp -p /etc/haproxy/etcd/client-ca.crt /root
  shorten_on lb1 /etc/haproxy/etcd/client-ca.crt client $TEN_DAYS
  reports '! The client CA on lb1 expires in 10 days'
  on lb1 cp -p /root/client-ca.crt /etc/haproxy/etcd
  reports '! HAProxy on lb1 has not loaded the current /etc/haproxy/etcd/client-ca.crt'
  advised 07-haproxy
}

@test "H7: the virtual IP does not answer other hosts" {
  on lb1 nft "add table ip own; add chain ip own input { type filter hook input priority 0; }; add rule ip own input ip daddr $VIRTUAL iifname != lo drop"
  reports "✗ Clients get no answer at the virtual IP, $VIRTUAL:2379" 'Clients cannot connect to the virtual IP'
  follow 'ssh.*nft' | grep "daddr $VIRTUAL"
  on lb1 nft delete table ip own
}

@test "HAProxy runs with an older configuration than its file, and keeps an old worker" {
  on lb1 sh -ec 'cd /etc/haproxy; cp -p haproxy.cfg /root; sed -i /hard-stop-after/d haproxy.cfg; systemctl restart haproxy; sleep 1; cp -p /root/haproxy.cfg .'
  reports '! HAProxy on lb1 has not loaded the current /etc/haproxy/haproxy.cfg'
  on etcd1 systemd-run -q --collect --unit watch /opt/etcd/bin/etcdctls --endpoints="https://$VIRTUAL:2379" watch /never
  eventually 10 on lb1 sh -c "ss -Htn state established 'sport = :2379' | grep -q ."
  on lb1 systemctl reload haproxy
  eventually 30 reports '! HAProxy on lb1 has an old worker'
  advised 07-haproxy
  on etcd1 systemctl stop watch
}

@test "the certificate of a client has expired, and then its replaced certificate" {
  shorten_client shop -1
  reports '✗ The certificate of the client shop has expired'
  advised 13-client-access
  reports '✗ The client shop may still use its old certificate, which has expired'
  [[ $output == *--handed-out\ shop* ]]
  advised 13-client-access --handed-out shop
}

@test "authentication is off" {
  etcdctls etcd1 auth disable
  reports '✗ Authentication is off'
  advised 13-client-access
}

@test "HAProxy is stopped, hangs, or has no usable member" {
  on lb1 systemctl stop haproxy
  reports '✗ HAProxy on lb1 is not running'
  advised 07-haproxy
  for member in $MEMBERS; do haproxy_does "disable server etcd/$member"; done
  reports '✗ etcd1, etcd2, etcd3 serve, but get no clients from lb1: HAProxy reports MAINT'
  follow 'ssh.*reload'
  eventually 30 has_no_finding
  on lb1 systemctl kill -s STOP haproxy
  reports '✗ HAProxy on lb1 runs, but does not report its members'
  follow 'ssh.*restart'
}

@test "HAProxy and keepalived would not start at boot" {
  on lb1 systemctl disable haproxy keepalived
  on lb1 rm /etc/haproxy/etcd/check/tls.pem
  reports {haproxy,keepalived}'.service on lb1 is not enabled' 'tls.pem is missing on lb1'
  advised 05-pki
  follow 'ssh.*enable'
}

@test "keepalived is stopped, and the virtual IP is gone" {
  on lb1 systemctl stop keepalived
  reports '✗ keepalived on lb1 is not running' "✗ No load balancer holds $VIRTUAL"
  advised 07-haproxy
}

@test "the firewall rules are flushed, or would not load at boot" {
  on etcd1 nft flush ruleset
  on lb1 systemctl disable etcd-firewall
  reports '✗ The firewall rules on etcd1 are not loaded' '! etcd-firewall.service on lb1 is not enabled'
  advised 00-preflight --confirm-cluster "$LAB"
}

@test "the backup timer is stopped, a backup fails, or its copy fails" {
  on etcd1 systemctl stop etcd-backup.timer
  on etcd2 sh -c 'rm /opt/etcd/libexec/etcd-backup && ! systemctl start etcd-backup'
  on lb1 mv /home/store/.ssh /root/store-ssh
  run ! on etcd3 systemctl start etcd-backup etcd-backup-copy
  on lb1 mv /root/store-ssh /home/store/.ssh
  reports '! etcd-backup.timer on etcd1 is not running' 'etcd-backup is missing on etcd2' \
    '! The last backup on etcd2 failed' '! The last copy to restic failed on etcd3'
  advised 08-backup
  for member in etcd2 etcd3; do advised 08-backup --now --limit $member; done
}

@test "ufw is enabled later on the load balancer, with only ssh allowed" {
  sed -i "s/^    firewall: nftables/    firewall: { tool: nftables, clients: [${VIRTUAL%.*}.1] }/" "$INVENTORY"
  runbook all --yes --confirm-cluster "$LAB"
  on lb1 sh -ec 'apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq install -y ufw; ufw allow ssh; ufw --force enable' >/dev/null
  reports 'ufw is on' 'replace nftables with ufw in the inventory' 'Clients cannot connect'
  sed -i s/nftables/ufw/ "$INVENTORY"
  advised all --confirm-cluster "$LAB"
  timeout 2 bash -c ": </dev/tcp/$VIRTUAL/2379"
  run ! on lb1 sh -c 'ufw show added | grep "allow 2379"'
}
