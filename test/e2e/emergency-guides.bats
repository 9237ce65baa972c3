#!/usr/bin/env bats
# Runs the commands of the guides for a leaked key, a lost clone, lost CA keys and lost data. The tests build on one another.
# The cluster is examples/production.yaml, and its clients write through the virtual IP.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load cluster/production.bash

setup_file() { example_lab e2e-emergency-guides --members 3 --lbs 3; }
teardown_file() { remove_example; }

setup() { continue_example; }
teardown() { note_failure; }

# connects FOLDER CLIENT MACHINE: the member accepts the certificate in this folder
connects() { curl -fsSk -m 10 --cert "$1/$2.crt" --key "$1/$2.key" "https://$NET.$3:2379/version"; }

# keep_folder CLIENT: copies the folder that the client uses now. Every member must accept its certificate
keep_folder() {
  cp -r "$CLIENTS/$1" "$BATS_TEST_TMPDIR"
  for machine in $(listed etcd); do connects "$BATS_TEST_TMPDIR/$1" "$1" "$machine"; done
}

# is_refused CLIENT: no member accepts the copy from keep_folder
is_refused() {
  for machine in $(listed etcd); do run ! connects "$BATS_TEST_TMPDIR/$1" "$1" "$machine"; done
}

@test 'the production example runs, and has a client with a password' {
  set_up_example
  holds
}

@test 'after “Revoke a certificate”, every member refuses the old certificate, and the new folder works' {
  keep_folder billing
  guide docs/certificates.md 'Revoke a certificate'
  is_refused billing
  hand_out_folders
  holds
}

@test 'from a clone that is behind, “Revoke a certificate” is refused, and after the fetch it revokes the current certificate' {
  cp -a pki behind
  # A colleague gives the client a new certificate.
  rm pki/main/access/billing/billing.key
  answered 13-client-access
  hand_out_folders
  keep_folder billing
  rm -r pki && mv behind pki
  run -5 guide docs/certificates.md 'Revoke a certificate'
  [[ $output == *'is older than the cluster'*05-pki.ts*--fetch* ]]
  run -0 answered 05-pki --fetch
  [[ $output == *'Restore the CAs'* && $output != *'edits that restic lacks'* ]]
  guide docs/certificates.md 'Revoke a certificate'
  is_refused billing
  hand_out_folders
  holds
}

@test 'after a lost clone, --accept-record and the password from the client bring pki/ up to date' {
  # The lost clone has added the client reports, and has not copied pki/ to restic.
  stop_clients
  cp hosts.yaml with-reports.yaml
  edit '/^      reports:/d'
  answered 13-client-access
  cp -a pki old-pki
  at "$STORE" cp -a /home/restic-pki/etcd /root/old-copies
  mv with-reports.yaml hosts.yaml
  answered 13-client-access
  restart_all_clients pki/main/access
  rm -r pki && mv old-pki pki
  at "$STORE" sh -c 'rm -r /home/restic-pki/etcd && mv /root/old-copies /home/restic-pki/etcd'
  run -5 answered 05-pki --fetch
  [[ $output == *'If pki/ is refused'* ]]

  guide docs/team.md 'If pki/ is refused' 3 <"$CLIENTS/reports/password"
  clients_write
  hand_out_folders
  holds
}

@test '“Replace lost CA keys” cuts off no client, loses no write, and ends the access of the old certificates' {
  step() { guide docs/certificates.md 'Replace lost CA keys' "$1"; }
  keep_folder billing
  keep_folder reports
  old=$(cat pki/main/{client,peer}-ca.crt)
  rm -r pki
  at "$STORE" rm -r /home/restic-pki/etcd
  git init -q

  step 1 <"$CLIENTS/reports/password"
  [ -z "$(git status --porcelain pki)" ]
  step 2
  run -5 step 3
  [[ $output == *'may cut off billing'* ]]
  clients_write
  default_client_works
  restart_all_clients pki/main/access
  step 4
  clients_write
  default_client_works
  hand_out_folders

  holds
  is_refused billing
  is_refused reports
  for machine in $(listed etcd); do
    run -1 grep -Fxf <(grep -v -e ----- <<<"$old") <(at "$machine" cat /etc/etcd/ssl/{client,peer}-ca.crt)
  done
}

@test 'after “Nothing is left”, authentication is on, and the clients write with their old folders' {
  stop_clients
  for machine in $(listed etcd); do at "$machine" sh -c 'systemctl stop etcd && rm -rf /var/lib/etcd/* /var/backups/etcd/*'; done
  at "$STORE" rm -r /home/restic/etcd
  rm -r backups "$CLIENTS/acknowledged"

  guide docs/restore.md 'Nothing is left'
  restart_all_clients
  holds
  [[ $(admin auth status) == *'Authentication Status: true'* ]]
  cd "$CLIENTS/billing"
  run ! write_with_certificate /reports/forged
  [[ $output == *'permission denied'* ]]
}
