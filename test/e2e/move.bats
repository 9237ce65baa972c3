#!/usr/bin/env bats
# An unmanaged cluster on etcd1 to etcd3 moves to etcd4 to etcd6 while clients write. The tests build on each other.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/writer.bash
load cluster/unmanaged.bash

setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

setup_file() {
  lab_up e2e-move --members 6 --lbs 0
  export THEIRS=$BATS_FILE_TMPDIR BEFORE=$ROOT/test/lab/$LAB.before.hosts.yaml OLD
  kubespray
  OLD=https://$(address etcd1):2379
  eventually 60 theirs put /theirs precious

  local ca="{ certificate: $THEIRS/ca.pem, key: $THEIRS/ca-key.pem }"
  echo "    pki: { clientCa: $ca, peerCa: $ca, guardPeers: false }" >>"$INVENTORY"
  # The writer takes its endpoints and its CA from an inventory.
  sed '/^      etcd[456]:/d' "$INVENTORY" >"$BEFORE"
  sed -i '/^      etcd[123]:/d' "$INVENTORY"
}

teardown_file() {
  stop_writing
  rm -f "$BEFORE"
  lab_down
}

theirs() {
  local ssl=/etc/ssl/etcd/ssl
  on etcd1 /usr/local/bin/etcdctl --cacert $ssl/ca.pem --cert $ssl/admin-node1.pem --key $ssl/admin-node1-key.pem "$@"
}

# voters ETCDCTL…: prints the names of the voting members, and ? for any other member
voters() { "$@" member list | awk -F', ' '{ print ($6 == "false" ? $3 : "?") }' | sort | paste -sd' '; }

undisturbed() { nothing_lost && gap_within 1000; }

@test 'G8: a dry run on empty machines shows the join, and says that the old cluster is checked later' {
  run -10 runbook 16-move --from "$OLD" --dry-run --verbose
  [[ $output == *'Only the real run checks the old cluster'*'member add etcd4'*'member promote'* ]]
}

@test 'G8: a quota below the quota of the old members is refused before the join' {
  setting 'config: { quota-backend-bytes: 1000000000 }'
  run -5 runbook 16-move --from "$OLD" --yes
  alter
  [[ $output == *'quota-backend-bytes: 2147483648'* ]]
  [ "$(voters theirs)" = 'etcd1 etcd2 etcd3' ]
}

@test 'G8: v2 keys are refused before the join, also if only another old member serves them' {
  [[ $(theirs version) != *'etcdctl version: 3.'[6-9].* ]] || skip 'etcd 3.6 removed the v2 API'
  local ssl=/etc/ssl/etcd/ssl
  v2() {
    on etcd3 curl -fsS --cacert $ssl/ca.pem --cert $ssl/admin-node1.pem --key $ssl/admin-node1-key.pem \
      "https://$(INVENTORY=$BEFORE address etcd3):2379/v2/keys/service/pg/config" "$@"
  }
  on etcd3 sh -c 'echo ETCD_ENABLE_V2=true >>/etc/etcd.env && systemctl restart etcd'
  eventually 30 v2 -X PUT -d value=x
  run -5 runbook 16-move --from "$OLD" --yes
  [[ $output == *'etcd3 has keys in the v2 API'*/service/pg/config*enable-v2* ]]
  [ "$(voters theirs)" = 'etcd1 etcd2 etcd3' ]

  # The next tests move this cluster, after the advice was followed.
  on etcd3 sh -c 'sed -i /ENABLE_V2/d /etc/etcd.env && systemctl restart etcd'
}

@test 'G8: a move is killed and resumes, while clients write to the old members' {
  INVENTORY=$BEFORE start_writing
  begin 16-move --from "$OLD" --yes
  eventually 120 happened "$CHANGED.*Add etcd4 as a learner"
  kill_run
  run -5 runbook all --yes
  [[ $output == *'16-move is not finished on etcd4'*'--from URL'* ]]

  run -0 runbook 16-move --from "$OLD" --yes --wait 2m
  [[ $output == *'edit configmap kubeadm-config'*"--etcd-servers=https://$(address etcd4):2379,"* ]]
  [ "$(voters theirs)" = 'etcd1 etcd2 etcd3 etcd4 etcd5 etcd6' ]
  undisturbed
}

@test 'G8: no other runbook runs until the old members have left, and status names the next step' {
  for other in '09-restore --snapshot latest' 10-upgrade 13-client-access; do
    # shellcheck disable=SC2086 # a runbook with its options
    run -5 runbook $other --dry-run
    [[ $output == *'The move is not finished'* ]]
  done
  run runbook status
  [[ $output == *'The move is not finished'*'11-members'* && $output != *'does not list'* ]]
}

@test 'G8: --back removes the new members, also the leader' {
  theirs --endpoints "$(INVENTORY=$BEFORE list https | sed 's/etcd.=//g; s/:2380/:2379/g')" \
    move-leader "$(theirs member list | awk -F', ' '$3 == "etcd4" { print $1 }')"
  INVENTORY=$BEFORE start_writing
  run -0 runbook 16-move --from "$OLD" --back --confirm-cluster "$LAB"
  [ "$(voters theirs)" = 'etcd1 etcd2 etcd3' ]
  run ! on etcd4 systemctl is-enabled etcd
  unchanged 16-move --from "$OLD" --back
  undisturbed
}

@test 'G8: the old members leave only when their local clients have moved, and no write is lost' {
  keys=$(theirs get --prefix '' | sha256sum)
  run -0 runbook 16-move --from "$OLD" --yes
  [ "$(ctl etcd6 get --prefix '' | sha256sum)" = "$keys" ]

  # Like kubeadm's API server, this client knows only the member on its own machine.
  local ssl=/etc/ssl/etcd/ssl
  on etcd1 systemd-run --unit local-client /usr/local/bin/etcdctl --cacert $ssl/ca.pem --cert $ssl/admin-node1.pem \
    --key $ssl/admin-node1-key.pem watch /theirs
  eventually 20 on etcd1 sh -c 'ss -Htnp dport = :2379 | grep etcdctl'
  run -5 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output == *"Clients on"*"$(INVENTORY=$BEFORE address etcd1)"* ]]
  on etcd1 systemctl stop local-client

  start_writing
  run -0 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output == *'mv /etc/kubernetes/manifests/etcd.yaml'* ]]
  [ "$(voters ctl etcd4)" = 'etcd4 etcd5 etcd6' ]
  [ "$(ctl etcd6 get /theirs --print-value-only)" = precious ]
  on etcd1 test -d /var/lib/etcd/member
  on etcd4 test ! -e /var/lib/etcd-runbooks/move
  without_authentication run -0 runbook status
  undisturbed
}

@test 'G8: one member with plain http moves to a machine with etcd.style: flags' {
  lab_up e2e-move --members 2 --lbs 0
  local old
  old=$(address etcd1)
  programs etcd1 /usr/local/bin
  service etcd1 <<END
[Service]
Type=notify
ExecStart=/usr/local/bin/etcd --name old --data-dir /var/lib/etcd --initial-cluster old=http://$old:2380 \\
  --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$old:2379 \\
  --listen-peer-urls http://$old:2380 --initial-advertise-peer-urls http://$old:2380

[Install]
WantedBy=multi-user.target
END
  on etcd1 /usr/local/bin/etcdctl put /theirs precious
  sed -i -e '/^      etcd1:/d' -e '/^    etcd:$/a\      style: flags' "$INVENTORY"
  echo '    pki: { guardPeers: false }' >>"$INVENTORY"

  run -0 runbook 16-move --from "http://$old:2379" --yes
  on etcd2 grep -e --name=etcd2 /etc/systemd/system/etcd.service
  run -0 runbook 11-members --yes --confirm-cluster "$LAB" --allow-downtime
  [[ $output != *'never recorded'* ]]
  [ "$(voters on etcd2 /opt/etcd/bin/etcdctl)" = etcd2 ]
  [ "$(on etcd2 /opt/etcd/bin/etcdctl get /theirs --print-value-only)" = precious ]
}
