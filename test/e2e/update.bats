#!/usr/bin/env bats
# The last release sets up a production cluster, and today's code takes over as the changelog says. The tests build on one another.
# Patroni runs on etcd1 and etcd2. lb1 runs an application, and lb2 is the backup server.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/patroni.bash
load clients/patroni-on-members.bash

RELEASED=2b677805 # 0.11.0

setup_file() {
  git -C "$ROOT" cat-file -e "$RELEASED" || skip 'needs the history of the repository'
  export OLD=$BATS_FILE_TMPDIR/old
  mkdir "$OLD" && git -C "$ROOT" archive "$RELEASED" | tar -xC "$OLD" && ln -s "$ROOT/node_modules" "$OLD"
  lab_up e2e-update --lbs 2
  NET=$(address etcd1 | cut -d. -f1-3)
  export NET FOLDER=$ROOT/test/lab/pki/$LAB/access/pg
  local secrets=$BATS_FILE_TMPDIR app store
  app=$(address lb1) store=$(address lb2)
  (umask 077 && openssl rand -hex 16 >"$secrets/restic" && openssl rand -hex 16 >"$secrets/restic-pki")
  on lb2 sh -c 'useradd -m -p "*" store && mkdir ~store/.ssh && cat >~store/.ssh/authorized_keys' <"$LAB_KEYS/id_ed25519.pub"
  on lb1 sh -ec 'printf "[Service]\nExecStart=sleep infinity\n" >/etc/systemd/system/billing.service; systemctl start billing'
  sed -i '/^    loadBalancers:/d; /^      lb[12]:/d' "$INVENTORY"
  cat >>"$INVENTORY" <<END
    pki: { leafDays: 365 }
    firewall: { tool: nftables, clients: [] }
    access:
      pg: { patroni: /service/, nodes: [$NET.11, $NET.12] }
      billing: { write: /billing/, httpGateway: true, nodes: [$app], directory: /etc/billing, unit: billing }
    backup:
      schedule: yearly
      elsewhere:
        repository: sftp:store@$store:etcd
        passwordFile: $secrets/restic
        identityFile: $LAB_KEYS/id_ed25519
        knownHostsFile: $LAB_KEYS/known_hosts
        pki: { repository: sftp:store@$store:pki, passwordFile: $secrets/restic-pki }
END
}
teardown_file() { lab_down; }

setup() { [ ! -e "$BATS_FILE_TMPDIR/failed" ] || skip 'an earlier step failed'; }
teardown() { [ "${BATS_TEST_COMPLETED-}" ] || touch "$BATS_FILE_TMPDIR/failed"; }

old() { ROOT=$OLD runbook "$@" </dev/null; }
processes() {
  pids
  on_nodes systemctl show -p MainPID patroni
  on lb1 systemctl show -p MainPID billing
}

# The runbooks in the first block of the changelog.
update() {
  local name
  for name in $(awk '/^```/ { block++ } block == 1' "$ROOT/CHANGELOG.md" | grep -oP 'runbooks/\K[\w-]+'); do
    runbook "$name" </dev/null || return
  done
}

@test 'the last release sets the cluster up, with Patroni and a backup' {
  install_patroni
  old all --yes --confirm-cluster "$LAB"
  on_nodes install -o postgres -m 600 /dev/stdin /etc/patroni/patroni.yml <"$FOLDER/patroni.yml"
  start_nodes
  old all --yes
  ctl etcd1 put /billing/invoice old
  old 08-backup --now | grep -o "$LAB-etcd.*\.db" | tail -n 1 >"$BATS_FILE_TMPDIR/backup"
  old all --dry-run
  old status
}

@test 'the update asks nothing, and restarts no member and no client' {
  before=$(processes)
  run -0 update
  [[ $output == *'3 of 3 members serve'* && $output != *'out of date'* ]]
  unchanged all
  [ "$(processes)" = "$before" ]
  primary_is_undisturbed
}

@test 'the update finishes a revocation that was killed between two nodes' {
  old all --yes
  cat "$FOLDER"/pg.{crt,key} | on etcd3 tee /root/leaked.pem >/dev/null
  cp "$FOLDER/password" "$BATS_TEST_TMPDIR"
  connect=(on etcd3 curl -fsS -m 5 --cacert /etc/etcd/ssl/client-ca.crt --cert /root/leaked.pem "https://$NET.13:2379/version")
  "${connect[@]}"
  ROOT=$OLD begin 13-client-access --revoke pg --yes
  eventually 300 happened '"step-end".*Deliver the files of pg'
  kill_run
  [ -e "$FOLDER/../.pg.revoking" ]
  run -1 runbook status

  run -0 update
  run ! "${connect[@]}"
  run ! ctl etcd3 --user "pg:$(<"$BATS_TEST_TMPDIR/password")" get /service/a
  ctl etcd3 --user "pg:$(<"$FOLDER/password")" get /service/a
  unchanged all
  primary_is_undisturbed
}

@test 'a backup of the last release is restored, and the revoked password stays invalid' {
  ctl etcd1 put /billing/invoice new
  runbook 09-restore --snapshot "$(<"$BATS_FILE_TMPDIR/backup")" --yes --confirm-cluster "$LAB"
  [ "$(ctl etcd2 get /billing/invoice --print-value-only)" = old ]
  ctl etcd3 --user "pg:$(<"$FOLDER/password")" get /service/a
  keeps_rows
  runbook 08-backup --now
  runbook status
}
