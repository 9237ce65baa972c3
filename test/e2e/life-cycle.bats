#!/usr/bin/env bats
# One cluster goes through the runbooks for later, while clients write. The tests build on one another.
# It has a firewall and authentication. The hosts imitate a hardened RHEL, and sudo needs a password.
# Thorough files test their kills and refusals. foreign.bats has 17, and production.bats has all features together.

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load cluster/rhel-like.bash
load clients/writer.bash
load network/firewall.bash

# The files life-cycle-*.bats include this file, and replace these two functions.
# create_lab NAME FLAG…
create_lab() {
  lab_up_with_sudo "$@" --rhel-like
  is_rhel_like etcd1
}
# Runs after each `lab up`, which writes the inventory again and may add a host.
adapt_lab() { :; }

secure_lab() {
  adapt_lab
  cat >>"$INVENTORY" <<END
    firewall: { tool: nftables, clients: [$(address etcd1 | sed 's/[0-9]*$/1/')] }
    access: { load: { all: true, httpGateway: true }, billing: /billing/ }
END
}

setup_file() {
  export TO=${ETCD_RUNBOOKS_ETCD:-3.5.16}
  FROM=$(minor_before "$TO") || FROM=$TO
  export FROM
  create_lab "e2e-$(basename "$BATS_TEST_FILENAME" .bats)" --etcd "$FROM" --lbs 0
  secure_lab
  runbook all --yes --confirm-cluster "$LAB"
  start_writing --rate 10 --user load
}

setup() { MEMBERS=$(sed -n 's/^      \(etcd[0-9]\):.*/\1/p' "$INVENTORY" | xargs); }

teardown_file() {
  stop_writing
  rm -rf "$ROOT/test/lab/monitoring/$LAB" "$ROOT"/test/lab/{pki,backups}/"$LAB-new"
  lab_down
}

# Without new writes, the check at the end would say nothing about this test.
teardown() { [ ! -e "$BATS_FILE_TMPDIR/writer/pid" ] || eventually 30 acknowledged_since "$(acknowledged)"; }

member_id() { ctl "$1" endpoint status | cut -d, -f2; }
voters() { ctl etcd1 member list | awk -F', ' '$6 == "false" { print $3 }' | sort | xargs; }

@test "one all.ts gives working folders to a client with a certificate, and to a client with a password" {
  as_billing() { on etcd1 sh -c 'cd /root/billing && . ./etcdctl.env && /opt/etcd/bin/etcdctl "$@"' - "$@"; }
  tar -C "$ROOT/test/lab/pki/$LAB/access" -c billing | on etcd1 tar -C /root -x --no-same-owner
  as_billing put /billing/invoice paid
  run ! as_billing get --prefix /load/
  [[ $output == *'permission denied'* ]]
  # The writer logs in at the HTTP gateway.
  acknowledged_since 0
}

@test "10-upgrade takes every member to the next minor version" {
  [ "$FROM" != "$TO" ] || skip "needs a release in test/lab/mirror that can be upgraded to $TO"
  wanted "$TO"
  secure_lab
  run -0 runbook 10-upgrade --yes
  [[ $output != *' keeps etcd '* ]]
  [ "$(running)" = "etcd Version: $TO" ]
}

# bats test_tags=thorough
@test "11-members --replace replaces a running member" {
  old=$(member_id etcd3)
  run -0 runbook 11-members --replace etcd3 --confirm-cluster "$LAB"
  [ "$(member_id etcd3)" != "$old" ]
  [ "$(voters)" = 'etcd1 etcd2 etcd3' ]
}

@test "12-rotate-certificates renews the certificates, and restarts nothing" {
  served() { on etcd1 sh -c 'openssl s_client -connect 127.0.0.1:2379 </dev/null 2>/dev/null | openssl x509 -noout -serial'; }
  old=$(served) before=$(pids)
  run -0 runbook 12-rotate-certificates --yes
  [[ $(served) == serial=* && $(served) != "$old" ]]
  [ "$(pids)" = "$before" ]
}

# bats test_tags=thorough
@test "12-rotate-certificates --ca replaces the peer CA, and no member trusts the old CA" {
  verify() { on "$1" openssl verify -CAfile /etc/etcd/ssl/peer-ca.crt; }
  old=$(on etcd1 cat /etc/etcd/ssl/peer/tls.crt)
  verify etcd2 <<<"$old"
  run -0 runbook 12-rotate-certificates --ca peer --yes
  for member in $MEMBERS; do run -2 verify "$member" <<<"$old"; done
  all_serve
}

@test "14-maintenance finds the same data on all members" {
  run -0 runbook 14-maintenance --compare --yes
  [[ $output == *'Hash the keys of etcd1'* ]]
}

@test "15-monitoring writes alerts and a dashboard" {
  run -0 runbook 15-monitoring --yes
  grep -q 'alert:' "$ROOT/test/lab/monitoring/$LAB/alerts.yml"
}

@test "etcdctl and logs work as the admin" {
  "$ROOT/bin/etcd-runbooks" --hosts "$INVENTORY" ${SUDO_PASSWORD:+--sudo-password-fd 7} etcdctl user list 7<<<"${SUDO_PASSWORD-}" | grep -x root
  runbook logs --all | grep 'etcd2 .*ready to serve client requests'
}

# bats test_tags=thorough
@test "21-diagnose measures each member" {
  run runbook 21-diagnose --json
  jq -se '.[] | select(.event == "diagnosis") | .obstacles == [] and (.members | length) == 3' <<<"$output"
}

# bats test_tags=thorough
@test "16-move adds a new machine to the cluster, and --back removes it" {
  listed=$(<"$INVENTORY") old=https://$(address etcd1):2379 cas=$ROOT/test/lab/pki/$LAB
  lab up --name "$LAB" --members 4
  adapt_lab
  new=$ROOT/test/lab/$LAB.new.hosts.yaml
  sed "/^      etcd[123]:/d; s/^  $LAB:/  $LAB-new:/" "$INVENTORY" >"$new"
  echo "$listed" >"$INVENTORY"
  cat >>"$new" <<END
    pki:
      clientCa: { certificate: $cas/client-ca.crt, key: $cas/client-ca.key }
      peerCa: { certificate: $cas/peer-ca.crt, key: $cas/peer-ca.key }
END
  # The firewall of the old members does not know the new machine.
  each nft delete table inet etcd_runbooks
  INVENTORY=$new run -0 runbook 16-move --from "$old" --yes
  [ "$(voters)" = 'etcd1 etcd2 etcd3 etcd4' ]
  INVENTORY=$new run -0 runbook 16-move --from "$old" --back --confirm-cluster "$LAB-new"
  [ "$(voters)" = 'etcd1 etcd2 etcd3' ]
  rm "$new"
  each systemctl reload etcd-firewall
}

# bats test_tags=thorough
@test "F2: a new machine replaces a dead member, and its firewall blocks other hosts" {
  lab up --name "$LAB" --members 5
  sed -i '/^      etcd[34]:/d' "$INVENTORY"
  secure_lab
  fault kill etcd3
  run -0 runbook 11-members --yes --confirm-cluster "$LAB"
  [ "$(voters)" = 'etcd1 etcd2 etcd5' ]
  opens etcd1 etcd5 2379
  blocked etcd4 etcd5 2379
}

# bats test_tags=thorough
@test "18-reboot reboots a member, which serves again" {
  old=$(on etcd2 cat /proc/sys/kernel/random/boot_id)
  run -0 runbook 18-reboot --yes --limit etcd2
  [ "$(on etcd2 cat /proc/sys/kernel/random/boot_id)" != "$old" ]
  all_serve
}

@test "no acknowledged write was lost" {
  nothing_lost
}

@test "E4: 09-restore takes every member back to a snapshot, and keeps the old data" {
  ctl etcd1 put /then yes
  run -0 runbook 08-backup --now
  ctl etcd1 put /since yes
  run -2 runbook 09-restore --snapshot latest --yes
  run -0 runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  for member in $MEMBERS; do
    [ "$(ctl "$member" get /then --print-value-only)" = yes ]
    [ -z "$(ctl "$member" get /since)" ]
  done
  each sh -c 'ls /var/lib/etcd/*.before-*/member/snap/db'
}

@test "G6: 09-restore --keys restores a deleted key, and keeps other keys" {
  ctl etcd1 del /then
  ctl etcd1 put /since yes
  run -0 runbook 09-restore --keys /then --snapshot latest --yes
  [ "$(ctl etcd1 get /then --print-value-only)" = yes ]
  [ "$(ctl etcd1 get /since --print-value-only)" = yes ]
}

# bats test_tags=thorough
@test "09-restore --from-survivor keeps a key that no backup has, after two members have lost their data" {
  ctl etcd1 put /newest yes
  for member in etcd2 etcd5; do on "$member" sh -c "systemctl stop etcd && rm -r /var/lib/etcd/$member.etcd"; done
  run -0 runbook 09-restore --from-survivor --confirm-cluster "$LAB"
  for member in $MEMBERS; do [ "$(ctl "$member" get /newest --print-value-only)" = yes ]; done
}

@test "19-remove stops the cluster, and keeps its data" {
  run -0 runbook 19-remove --confirm-cluster "$LAB"
  each sh -c '! systemctl is-active etcd && ls /var/lib/etcd/*.removed-*/member/snap/db'
}
