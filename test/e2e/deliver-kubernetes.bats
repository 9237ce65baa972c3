#!/usr/bin/env bats
# The runs deliver the files of three kube-apiservers, while a client writes. The tests build on one another.
# They need kube-apiserver in /usr/local/bin, such as a link to that of conda-forge's kubernetes-server.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/unmanaged.bash
load clients/apiservers.bash
load pki/shorten.bash

PKI=/etc/kubernetes/pki
PAIR=$PKI/apiserver-etcd-client

address() { awk -v host="$1:" '$1 == host { print $2; exit }' "$THEIRS/machines"; }

setup_file() {
  needs_kubernetes
  lab_up e2e-deliver-kubernetes --members 4 --lbs 1
  export THEIRS=$LAB_KEYS/theirs FOLDER=$ROOT/test/lab/pki/$LAB/access/production
  mkdir "$THEIRS"
  cp "$INVENTORY" "$THEIRS/machines"
  kubeasz
  eventually 60 on etcd1 "${CTL[@]}" endpoint health
  start_apiservers
}
teardown_file() { lab_down; }

setup() {
  [ ! -e "$BATS_FILE_TMPDIR/failed" ] || skip 'an earlier test has failed'
  start_writer
}
teardown() {
  [ -n "${BATS_TEST_COMPLETED-}" ] || touch "$BATS_FILE_TMPDIR/failed"
  [ -z "${WRITER-}" ] || stop_writer
}

apiserver_pids() { on_nodes systemctl show -p MainPID --value kube-apiserver; }
own_files() { on_nodes sha256sum $UNIT $SHARED/{ca,kubernetes,kubernetes-key}.pem; }
has_folder() {
  for node in "${NODES[@]}"; do
    on "$node" cat $PKI/etcd/ca.crt $PAIR.{crt,key} | cmp - <(cat "$FOLDER"/{ca.crt,production.{crt,key}}) || return
  done
}
printed_flags() { printed '--etcd-[a-z]+=' | sort -u; }

@test 'the API serves during the adoption, and the certificate of a member logs in there' {
  use_lab_ssh
  rm "$INVENTORY"
  runbook 17-adopt --from "$(address etcd1)" --yes
  use_lab_mirror "$THEIRS/machines"
  adopted=$(sed -n 's/^  \([^ #]*\):$/\1/p' "$INVENTORY")
  mv -T "$ROOT/test/lab/pki/$adopted" "${FOLDER%/access/*}"
  sed -i "s/^  $adopted:/  $LAB:/; s,pki/$adopted/,pki/$LAB/,; /^    ssh:/,/^    [a-z]/{/^    ssh:/d; /^      /d}" "$INVENTORY"
  sed -n '/^    ssh:/,/^    [a-rt-z]/{/^    [a-rt-z]/!p}' "$THEIRS/machines" >>"$INVENTORY"
  runbook 17-adopt --yes
  [ "$(login_status "$THEIRS"/etcd{,-key}.pem)" = 200 ]
  has_always_served
}

@test 'shared files stay: the run installs the folder next to them, prints the flags, and waits for them' {
  sed -i '/^    pki:/,/^    [a-z]/{/^    pki:/d; /^      /d}' "$INVENTORY"
  echo "    access: { production: { kubernetes: true, nodes: [$(address etcd1), $(address etcd2), $(address lb1)] } }" >>"$INVENTORY"
  before=$(own_files && apiserver_pids)
  run -5 runbook 12-rotate-certificates --ca --finish --yes
  [[ $output == *"also uses $SHARED/ca.pem, as --client-ca-file"* ]]
  [ "$(printed_flags | xargs)" = "--etcd-cafile=$PKI/etcd/ca.crt --etcd-certfile=$PAIR.crt --etcd-keyfile=$PAIR.key" ]
  has_folder
  [ "$(on_nodes stat -c '%U %a' $PAIR.key | xargs)" = 'root 600 kube 600 root 600' ]
  [ "$(own_files && apiserver_pids)" = "$before" ]
  # shellcheck disable=SC2046 # one word for each flag
  set_flags $(printed_flags)
  has_always_served
}

@test 'the run sees the new flags, and removes the shared CA' {
  before=$(own_files)
  runbook 12-rotate-certificates --ca --finish --yes
  has_folder
  [ "$(own_files)" = "$before" ]
  [ "$(grep -c BEGIN "$FOLDER/ca.crt")" = 1 ]
  has_always_served
}

@test 'no certificate of etcd logs in at Kubernetes' {
  [ "$(login_status "$FOLDER"/production.{crt,key})" = 401 ]
  for use in server peer client; do
    on etcd1 cat /etc/etcd/ssl/$use/tls.{crt,key} >"$BATS_TEST_TMPDIR/pair.pem"
    [ "$(login_status "$BATS_TEST_TMPDIR/pair.pem"{,})" = 401 ]
  done
  has_always_served
}

@test 'the switch to authentication needs no confirmation, and a second run changes nothing' {
  before=$(apiserver_pids)
  runbook 13-client-access --yes
  [[ $(ctl etcd1 auth status) == *true* ]]
  runbook all --yes
  unchanged all
  runbook status
  [ "$(apiserver_pids)" = "$before" ]
  has_always_served
}

@test 'a renewal and a revocation need no restart of kube-apiserver' {
  before=$(apiserver_pids)
  shorten_client production 1800000
  runbook 05-pki </dev/null
  openssl x509 -checkend 1900000 -in "$FOLDER/production.crt"
  has_folder
  cp "$FOLDER/production.crt" "$BATS_TEST_TMPDIR"
  runbook 13-client-access --revoke production --yes
  has_folder
  run ! cmp "$FOLDER/production.crt" "$BATS_TEST_TMPDIR/production.crt"
  [ "$(apiserver_pids)" = "$before" ]
  has_always_served
}

@test 'a kube-apiserver that does not start with a new CA is rolled back, and the later node stays' {
  on etcd2 cp $PKI/etcd/ca.crt /etc/pinned.crt
  write etcd2 $UNIT.d/pin.conf <<<$'[Service]\n'"ExecStartPre=cmp /etc/pinned.crt $PKI/etcd/ca.crt"
  on etcd2 systemctl daemon-reload
  before=$(on lb1 sh -c "systemctl show -p MainPID kube-apiserver; cat $PAIR.crt")
  run -1 runbook 12-rotate-certificates --ca client --yes
  [[ $output == *"etcd2 is rolled back and healthy; $(address lb1) unchanged"* ]]
  [ "$(on lb1 sh -c "systemctl show -p MainPID kube-apiserver; cat $PAIR.crt")" = "$before" ]
  on etcd2 sh -ec "rm $UNIT.d/pin.conf; systemctl daemon-reload"
  has_always_served
}

@test 'after a kill while the last node restarts, the same command resumes, and each process loads the new CA' {
  before=$(own_files)
  begin 12-rotate-certificates --finish --yes
  on lb1 timeout 600 sh -c 'until systemctl is-active kube-apiserver | grep -x activating; do sleep 0.2; done'
  kill_run
  runbook 12-rotate-certificates --finish --yes --wait 5m
  has_folder
  [ "$(grep -c BEGIN "$FOLDER/ca.crt")" = 1 ]
  [ "$(own_files)" = "$before" ]
  runbook status
  has_always_served
}

@test 'after a replaced member, the run prints --etcd-servers, and status fails until each process has it' {
  before=$(own_files && apiserver_pids)
  sed -i "s/^      etcd.: .*$(address etcd3).*/      etcd4: $(address etcd4)/" "$INVENTORY"
  run -5 runbook 11-members --yes --confirm-cluster "$LAB"
  [ "$(printed_flags | cut -d = -f 2 | tr , '\n' | sort | paste -sd ,)" = "$(THEIR_HOSTS='etcd1 etcd2 etcd4' joined https://ADDRESS:2379)" ]
  [ "$(own_files && apiserver_pids)" = "$before" ]
  run -1 runbook status
  [ "$(grep -c 'needs other flags' <<<"$output")" = 3 ]
  set_flags "$(printed_flags)"
  runbook 11-members --yes --confirm-cluster "$LAB"
  runbook status
  has_always_served
}
