#!/usr/bin/env bats
# kubespray's cluster is adopted, and keeps its certificates in pki.from. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load cluster/production.bash
load cluster/ways-in.bash

setup_file() { example_lab e2e-way-in-own-certificates --members 3 --lbs 1; }
teardown_file() { remove_example; }

setup() { continue_example; }
teardown() { note_failure; }

KEEP='Keep your own certificates'

# provide FILE NAME: copies a certificate and its key from the old CA to pki.from
provide() { for end in .pem -key.pem; do install -m 600 "$THEIRS/$1$end" "pki/main/adopted/$2$end"; done; }

# Gives pki.from new server certificates, with the same common names.
renew() {
  for number in 1 2 3; do
    with_theirs issue renewed "etcd-member-node$number" "DNS:localhost,IP:127.0.0.1,IP:$NET.1$number"
    provide renewed "etcd$number-server"
  done
}

is_safe() {
  keeps_writes
  gateway_needs_password
}

@test 'H9: with the adopted admin certificate, authentication stays off, and the refusal names the way out' {
  start_shape kubespray https
  adopt_cluster
  list_clients
  sed -n '/^    backup:/,$p' examples/production.yaml >>"$INVENTORY"
  use_lab_addresses
  create_repositories
  for client in billing reports; do provide $client $client; done
  run -5 answered 13-client-access
  [[ $output == *'has the name of the user etcd-member-node1'*'admin.pem'* ]]
  [ -z "$(admin user list)" ]
}

@test 'H9: where a server certificate is root already, status is urgent, and a revocation and a new password work' {
  for user in root etcd-member-node1; do admin user add $user --no-password && admin user grant-role $user root; done
  admin auth enable
  answered 13-client-access
  restart_clients pki/main/access
  [[ $(without_password '') == *'"revision"'* ]]
  run -1 runbook status
  [[ $output == *'has the name of the user etcd-member-node1'* ]]

  # Without a member, the run must find out in another way that authentication is on.
  at 13 systemctl stop etcd
  run -1 runbook status
  [[ $output == *'has the name of the user etcd-member-node1'* && $output != *'Authentication is off'* ]]
  answered 13-client-access --new-password reports
  at 13 systemctl start etcd

  cp -r "$CLIENTS/billing" leaked
  old_certificate billing billing
  provide billing billing
  guide docs/certificates.md 'Revoke a certificate'
  run ! curl -fsSk -m 10 --cert leaked/billing.crt --key leaked/billing.key "$ENDPOINT/version"
  restart_clients pki/main/access
  keeps_writes
}

@test 'H9: an admin certificate for root ends that access, and the peers get their own CA' {
  old_certificate root root
  provide root admin
  guide docs/coming-from.md "$KEEP" 1
  is_safe
  run -1 runbook status
  [[ $output == *'accepts every client as a peer'* && $output != *'has the name of the user'* ]]

  guide docs/own-certificates.md 'Create a CA'
  guide docs/own-certificates.md 'Give the peers their own CA' 1
  edit "/^      from: pki/a\\      $(page_commands docs/own-certificates.md 'Give the peers their own CA' 2 | sed s,/demo/,/main/,g)"
  answered all
  is_safe
  edit 's/both-/new-/; /guardPeers:/d'
  run -0 guide docs/own-certificates.md 'Give the peers their own CA' 3
  [[ $output == *'A restore on new addresses also needs new certificates'* ]]
  is_safe
  run -0 runbook status
  [[ $output == *'Healthy: '* ]]
  peer_port_is_closed
}

@test 'H9: authentication can be switched on with pki.from in pki/' {
  admin auth disable
  answered 13-client-access
  is_safe
}

@test 'H9: each run in a new clone names the fetch, and works after it' {
  for name in status all 04-cluster 13-client-access '09-restore --snapshot latest --set-up'; do
    # shellcheck disable=SC2086 # a runbook with its options
    run as_colleague answered $name
    [[ $output == *05-pki.ts*--fetch* ]]
  done
  as_colleague answered 05-pki --fetch
  as_colleague answered all --dry-run
}

@test 'H9: each clone renews, and the nightly job of the other clone does not undo that' {
  here() { "$@"; }
  for clones in 'here as_colleague' 'as_colleague here'; do
    read -r first second <<<"$clones"
    before=$(server_certificates)
    $first renew
    $first answered 05-pki
    renewed=$(server_certificates)
    [ "$renewed" != "$before" ]
    run -5 $second runbook 05-pki
    [[ $output == *'is older than the cluster'*05-pki.ts*--fetch* ]]
    $second runbook 05-pki --fetch
    $second runbook 05-pki
    [ "$(server_certificates)" = "$renewed" ]
    is_safe
  done
  peer_port_is_closed
}
