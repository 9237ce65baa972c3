#!/usr/bin/env bats
# A cluster with Patroni on two members is adopted, reaches the production setup, and is restored. The tests build on one another.
# Debian 12's Patroni has Requires=etcd.service, the namespace /pg/, a password, and a certificate of the old CA.
# Its directory belongs to postgres. The count of steps leaves out the repairs of this old setup.
# The operator follows “Take over the etcd of Patroni” in docs/patroni.md. A client writes rows all the time.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load clients/patroni.bash
load cluster/replay.bash
load cluster/sections.bash
load cluster/production.bash
load cluster/ways-in.bash
load clients/patroni-on-members.bash

setup_file() { example_lab e2e-way-in-patroni --members 6 --lbs 1; }
teardown_file() { remove_example; }

setup() { continue_example; }
teardown() {
  note_failure
  [ -n "${BATS_TEST_COMPLETED-}" ] || on_nodes journalctl -t patroni -n 5 --no-pager
}

TAKE_OVER='Take over the etcd of Patroni'
step() { recorded guide docs/patroni.md "$TAKE_OVER" "$1"; }
# For create_repositories.
upgrade_step() { step 6; }

# counted WHAT COMMAND…: one command or one edit of the operator
counted() { echo "$1" >>"$BATS_FILE_TMPDIR/steps" && "${@:2}"; }

# The commands of the pages call this. status only reads.
zx() { if [[ $1 == *status.ts ]]; then runbook status; else counted "$*" answered "$(basename "$1" .ts)" "${@:2}"; fi; }

is_healthy() {
  run -0 runbook status
  [[ $output == *Healthy*'pause Patroni 3.0.2 '* ]]
  run -0 runbook all --dry-run
}

@test 'H9: Patroni keeps its primary while authentication is switched off for the adoption' {
  mkdir "$THEIRS"
  with_theirs set_up_shape autobase
  old_certificate billing billing
  start_patroni
  restart_patroni enable_old_authentication
  run -5 with_theirs read_first_member "$INVENTORY"
  [[ $output == *'also stops patroni.service'*'Authentication'* ]]

  disable=$(printed 'ssh .* auth disable' | head -n 1)
  without_password() {
    # The printed command would ask for the password on a terminal.
    as_printed bash -c "${disable/--user=root/--user=root:$ROOT_PASSWORD}" </dev/null
    on_nodes sed -i '/^  username:/d; /^  password:/d' /etc/patroni/patroni.yml
  }
  restart_patroni without_password
  primary_is_undisturbed
}

@test 'H9: the adoption is refused until the unit of Patroni no longer requires etcd' {
  counted '17-adopt.ts --from' recorded read_cluster
  list_patroni() {
    ONLY_YAML=yes page_commands docs/patroni.md "$TAKE_OVER" 3 | sed "s,/service/,/pg/,; s/10\.0\.0\./$NET./g" >>"$INVENTORY"
  }
  counted 'edit: list Patroni under access' list_patroni
  before=$(pids)
  for words in --dry-run '' --allow-downtime; do
    run -5 answered 17-adopt $words
    [[ $output == *'also stops patroni.service (etcd1, etcd2)'* ]]
  done
  on_nodes sed -i /^Requires=etcd.service/d /etc/systemd/system/patroni.service
  as_printed follow 'ssh .* daemon-reload'
  [ "$(pids)" = "$before" ]

  step 4
  primary_is_undisturbed
}

@test 'H9: the page finds Patroni among the clients, and one run replaces the CAs under it' {
  find_clients() { at "$1" bash -c "$(page_commands docs/coming-from.md 'Find every client' "$2")"; }
  [[ $(for machine in $(listed etcd); do find_clients "$machine" 1; done) == *"$NET.12"* ]]
  [[ $(find_clients 12 3) == *'"patroni"'* ]]

  counted 'edit: delete the block pki' delete_pki_block
  run -10 answered 12-rotate-certificates --ca --finish --dry-run
  [[ $output == *'Create a new client CA'*'Deliver the files of pg'* && ! -e pki/main/client-ca.crt ]]
  step 5
  on_nodes cmp /etc/patroni/etcd/ca.crt - <pki/main/client-ca.crt
  old_ca_is_gone
  primary_is_undisturbed
}

@test 'H9: the runs have printed what the steps show' {
  in_lab() { sed s,/service/,/pg/,g; }
  shows_transcript docs/patroni.md "$TAKE_OVER"
}

@test 'H9: the last steps switch authentication on, and the whole way has at most 12 commands and edits' {
  add_keys() { add_production_keys && edit '/^    loadBalancers:/,/^    virtualAddress:/d'; }
  counted 'edit: add the keys for production' add_keys
  counted 'edit: authorized_keys on the SFTP server' create_repositories
  step 7 || [ $? = 5 ]
  step 8
  finish_set_up
  sed 's/^/# /' "$BATS_FILE_TMPDIR/steps" >&3
  [ "$(wc -l <"$BATS_FILE_TMPDIR/steps")" -le 12 ]

  [[ $(admin auth status) == *'Authentication Status: true'* ]]
  is_healthy
  peer_port_is_closed
  old_ca_is_gone
  primary_is_undisturbed
}

@test 'H9: after all members are lost, a restore on new machines loses no row' {
  answered 08-backup --now
  # PostgreSQL has its own disks.
  on_nodes sh -c 'systemctl mask --runtime etcd; systemctl kill -s KILL etcd
    rm -rf /var/lib/etcd /var/backups/etcd /etc/etcd /opt/etcd /etc/systemd/system/etcd*; systemctl daemon-reload'
  destroy 13
  rm -r pki backups monitoring
  for place in etcd1:14 etcd2:15 etcd3:16; do give "${place%:*}" "${place#*:}"; done
  # The nodes are no longer members, so they have their own line.
  SUDO_PASSWORD+=$'\n'$SUDO_PASSWORD

  run -0 answered 09-restore --snapshot latest --set-up
  restored=$output
  keeps_rows
  while read -ra words -u 4; do answered "${words[@]}"; done 4< <(sed -n '/^Next:/,$p' <<<"$restored" | runbooks_in)
  is_healthy
  keeps_rows
  echo "# $(on etcd1 patroni-node acknowledged_rows) acknowledged rows, none lost" >&3
}
