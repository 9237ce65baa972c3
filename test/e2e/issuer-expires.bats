#!/usr/bin/env bats
# Runs the commands of “When an issuer expires” in docs/own-certificates.md. Each test gives the cluster its own chain of CAs.
# The cluster is examples/production.yaml, and its clients write through the virtual IP.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/folder-writers.bash
load clients/default-client.bash
load cluster/production.bash
load pki/company-ca.bash

DAY=86400

setup_file() { example_lab e2e-issuer-expires --members 3 --lbs 3; }
teardown_file() { remove_example; }

setup() { continue_example; }
teardown() { note_failure; }

# expires_soon NAME CHAIN…: this CA of the clients expires in five days
expires_soon() {
  old_chain client "$1" $((5 * DAY)) "${@:2}"
  load_chains
  run -1 runbook status
  [[ $output == *"Acme client $1"*'When an issuer expires'* ]]
}

# has_expired KINDS NAME CHAIN…: this CA expires while the members run
has_expired() {
  local kind
  for kind in $1; do old_chain "$kind" "$2" 60 "${@:3}"; done
  load_chains
  for kind in $1; do
    eventually 70 sh -c "openssl verify -CAfile $kind.pem $kind.pem 2>&1 | grep expired"
    [ "$2" != etcd ] || expire_certificates "$kind"
  done
  run ! runbook status
  [[ $output == *'has expired'*'When an issuer expires'* ]]
}

AFTER_EXPIRY=(docs/own-certificates.md 'Renew an issuer that has expired')

renew_own_files() {
  for kind in client peer; do
    renewed_chain $kind >"$kind.pem"
    page_commands "${AFTER_EXPIRY[@]}" 1 | sed "s/ca.pem\|FILE/$kind.pem/g" | sh -e | grep ': OK$'
  done
}

remove_expired_files() { # MACHINE…
  local machine
  for machine; do at "$machine" sh -ec "$(page_commands "${AFTER_EXPIRY[@]}" $((machine < 100 ? 2 : 3)))"; done
}

renew_after_expiry() {
  renew_own_files
  # shellcheck disable=SC2046 # numbers
  remove_expired_files $(listed etcd) $(listed lb)
  guide "${AFTER_EXPIRY[@]}" 4
}

# Each host has only the renewed CAs, and the clients work with their new folders.
is_renewed() {
  local kind machine
  for kind in client peer; do
    for machine in $(listed etcd); do at "$machine" cat "/etc/etcd/ssl/$kind-ca.crt" | diff - <(renewed_chain $kind); done
  done
  for machine in $(listed lb); do at "$machine" cat /etc/haproxy/etcd/client-ca.crt | diff - <(renewed_chain client); done
  hand_out_folders
  holds
}

@test 'the production example runs with the CAs of a company' {
  for kind in client peer; do
    new_chain $kind etcd root
    renewed_chain $kind >$kind.pem
  done
  set_up_example 'pki: { clientCa: { certificate: client.pem, key: company/client-etcd.key }, peerCa: { certificate: peer.pem, key: company/peer-etcd.key } }'
  holds
}

@test 'an intermediate is renewed before it expires, and the clients keep working' {
  expires_soon etcd etcd root
  renewed_chain client >client.pem
  guide docs/own-certificates.md 'Renew an issuer before it expires'
  default_client_works
  is_renewed
}

@test 'the root above an intermediate is renewed before it expires, and the clients keep working' {
  expires_soon root etcd root
  renewed_chain client >client.pem
  guide docs/own-certificates.md 'Renew an issuer before it expires'
  default_client_works
  is_renewed
}

@test 'a root that is alone in its file is renewed before it expires, and the clients keep working' {
  expires_soon etcd etcd
  renewed_chain client >renewed-root.pem
  mv client.pem ca.pem
  edit 's/ client.pem/ ca.pem/'
  guide docs/own-certificates.md 'Renew a root that is alone in its file'
  default_client_works
  is_renewed
  mv ca.pem client.pem
  edit 's/ ca.pem/ client.pem/'
}

@test 'a root that is alone in its file is renewed after it has expired' {
  has_expired client etcd etcd
  renew_after_expiry
  is_renewed
}

@test 'the roots above the intermediates of the clients and the peers are renewed after they have expired' {
  has_expired 'client peer' root etcd root
  renew_after_expiry
  is_renewed
}

@test 'the intermediates of the clients and the peers are renewed after they have expired' {
  has_expired 'client peer' etcd etcd root
  renew_after_expiry
  is_renewed
}

@test 'the last of three levels of CAs is renewed after it has expired' {
  has_expired 'client peer' etcd etcd policy root
  renew_after_expiry
  is_renewed
}

@test 'an expired intermediate is renewed while a member and a load balancer are away, and on both when they are back' {
  has_expired 'client peer' etcd etcd root
  destroy 13 102
  renew_own_files
  remove_expired_files 11 12 101
  answered 05-pki --limit etcd1,etcd2,lb1
  answered 04-cluster --limit etcd1,etcd2,lb1
  admin put /away yes
  for host in etcd3 lb2; do fault start $host && eventually 30 on $host true; done
  remove_expired_files 13 102
  guide "${AFTER_EXPIRY[@]}" 4
  is_renewed
}
