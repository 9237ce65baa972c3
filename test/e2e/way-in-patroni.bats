#!/usr/bin/env bats
# A cluster with Patroni on two members is adopted, reaches the production setup, and is restored. The tests build on one another.
# Debian 12's Patroni has Requires=etcd.service, the namespace /pg/, a password, and a certificate of the old CA.
# The operator follows the pages and the printed advice. A client writes rows all the time.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load clients/patroni.bash
load cluster/production.bash
load cluster/ways-in.bash
load clients/patroni-on-members.bash

setup_file() { example_lab e2e-way-in-patroni --members 6 --lbs 5; }
teardown_file() { remove_example; }

setup() { continue_example; }
teardown() {
  note_failure
  [ -n "${BATS_TEST_COMPLETED-}" ] || on_nodes journalctl -t patroni -n 5 --no-pager
}

printed_healthy() { [[ $output == *'! Patroni 3.0.2 '*'1 warning, nothing urgent'* ]]; }

# A run that asks for a pause of Patroni gets one, and then ends it as it advises.
zx() {
  local output refusal status=0 words=("$(basename "$1" .ts)" "${@:2}")
  output=$(answered "${words[@]}" 2>&1) || status=$?
  if [[ $status == 5 && $* != *--dry-run* && $output == *'patronictl pause --wait'* ]]; then
    follow_patronictl pause
    refusal=$output status=0
    output=$(answered "${words[@]}" 2>&1) || status=$?
    output=$refusal follow_patronictl resume
  fi
  echo "$output"
  return $status
}

@test 'H9: Patroni keeps its primary while authentication is switched off for the adoption' {
  start_shape autobase https
  start_patroni
  restart_patroni enable_old_authentication
  clients_write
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
  read_cluster
  ONLY_YAML=yes page_commands docs/coming-from.md 'Adopt a cluster' >>"$INVENTORY"
  before=$(pids)
  for words in --dry-run '' --allow-downtime; do
    run -5 answered 17-adopt $words
    [[ $output == *'also stops patroni.service (etcd1, etcd2)'* ]]
  done
  on_nodes sed -i /^Requires=etcd.service/d /etc/systemd/system/patroni.service
  as_printed follow 'ssh .* daemon-reload'
  [ "$(pids)" = "$before" ]

  # The run finds Patroni in the listed namespace.
  run -5 guide docs/coming-from.md 'Adopt a cluster' 2
  [[ $output == *'Patroni (/pg/main/) can demote PostgreSQL'* && $output != *'also stops'* ]]
  guide docs/coming-from.md 'Adopt a cluster' 3
  guide docs/coming-from.md 'Adopt a cluster' 4
  keeps_writes
  primary_is_undisturbed
}

@test 'H9: the page finds Patroni among the clients, and the guide does not demote it' {
  find_clients() { at "$1" bash -c "$(page_commands docs/coming-from.md 'Find every client' "$2")"; }
  [[ $(for machine in $(listed etcd); do find_clients "$machine" 1; done) == *"$NET.12"* ]]
  [[ $(find_clients 12 3) == *'"patroni"'* ]]

  trust_new_cas
  use_new_ca_file() {
    on_nodes install -m 644 /dev/stdin /etc/patroni/tls/etcd-ca.crt <pki/main/client-ca.crt
    on_nodes sed -i 's,tls/ca.crt,tls/etcd-ca.crt,' /etc/patroni/patroni.yml
  }
  restart_patroni use_new_ca_file
  remove_old_cas
  run -5 guide docs/coming-from.md "$GUIDE" 4
  [[ $output == *'Client access is not set up for pg'* ]]
  keeps_writes
  edit '/^    access:/d'
  list_clients
  echo '      pg: { patroni: /pg/ }' >>"$INVENTORY"
  step 5
  restart_patroni install_folder
  finish_guide
  install_certificates
  touch pki/main/access/pg/handed-out
  primary_is_undisturbed
}

@test 'H9: docs/production.md switches authentication on under Patroni' {
  add_production_keys
  edit "s/^      clients: \[/&$NET.11, $NET.12, /"
  create_repositories
  page_step 3
  edit '/^    authentication: false/d'
  run -5 answered 13-client-access
  [[ $output == *'must be paused'* ]]
  switch_on() { answered 13-client-access && install_folder; }
  restart_patroni switch_on
  finish_production
  holds
  attackers_fail
  old_ca_is_gone
  primary_is_undisturbed
}

@test 'H9: after all members are lost, the printed steps of a restore on new machines lose no row' {
  before=$(now)
  answered 08-backup --now
  # PostgreSQL has its own disks.
  on_nodes sh -c 'systemctl mask --runtime etcd; systemctl kill -s KILL etcd
    rm -rf /var/lib/etcd /var/backups/etcd /etc/etcd /opt/etcd /etc/systemd/system/etcd*; systemctl daemon-reload'
  destroy 13 101 102
  rm -r pki backups monitoring
  for place in etcd1:14 etcd2:15 etcd3:16 lb1:103 lb2:104; do give "${place%:*}" "${place#*:}"; done

  # shellcheck disable=SC2034 # for follow_steps
  primary=etcd1 replica=etcd2
  run -10 answered 09-restore --snapshot latest --set-up --dry-run
  follow_steps 'Stop Patroni on every replica'
  run -0 answered 09-restore --snapshot latest --set-up
  restored=$output
  [[ $output == *'first write them under etcd3.hosts'* ]]
  install_folder
  as_printed follow_steps 'Restart Patroni now'
  keeps_rows

  touch pki/main/access/pg/handed-out
  for name in $(sed -n '/^Next:/,$p' <<<"$restored" | runbooks_in); do answered "$name"; done
  accept_loss_since "$before"
  holds
  keeps_rows
  echo "# $(on etcd1 patroni-node acknowledged_rows) acknowledged rows, none lost" >&3
}
