#!/usr/bin/env bats
# The nightly jobs renew the certificate of a real Patroni. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash
load pki/shorten.bash

setup_file() {
  needs_current_patroni
  lab_up e2e-renew-patroni --lbs 0
  export FOLDER=$ROOT/test/lab/pki/$LAB/access/pg
  echo '    access: { pg: { patroni: /service/ } }' >>"$INVENTORY"
  runbook all --yes
  runbook 13-client-access --yes
  shorten_client pg 1800000
  patroni_up "$FOLDER" sid
}
teardown_file() { lab_down; }

# renew [NODES]: runs the example with the lab's paths. With nodes, its line for Patroni is active
renew() {
  sed "s,^cd .*,cd $ROOT,; s,/srv/etcd/hosts.yaml,$INVENTORY,; s,/srv/etcd,$ROOT/test/lab,; s,ssh -o,ssh -F $LAB_KEYS/config -o,
    ${RELOAD:+s,systemctl restart,$RELOAD,}
    ${1:+s,^# hand_out demo\\(.*\\)root@pg1 root@pg2,hand_out $LAB\\1$1,}" "$ROOT/examples/renew-certificates.sh" >"$BATS_TEST_TMPDIR/renew"
  sh "$BATS_TEST_TMPDIR/renew"
}
has_expired() { ! openssl x509 -checkend 0 <<<"$1"; }

@test "the drift job fails while a renewed folder has not reached every node" {
  renew
  run -1 renew 'pg1 nobody@pg2'
  [[ $output == *'Cannot hand out '*' to nobody@pg2'* ]]
  run -1 runbook all --dry-run --cluster all
  echo "$output"
  [[ $output == *'The client pg may still use its old certificate, which expires in 20 days'*'touch '*/handed-out* ]]
}

@test "the job stops at the first node that fails to reload" {
  before=$(on pg2 cat /etc/patroni/etcd/pg.crt)
  [ "$before" != "$(<"$FOLDER/pg.crt")" ]
  RELOAD='systemctl reload no-such-unit' run -1 renew 'pg1 pg2'
  [[ $output == *'to pg1. Later nodes are unchanged'* ]]
  [ "$(on pg2 cat /etc/patroni/etcd/pg.crt)" = "$before" ]
}

@test "the job hands out the folder, and Patroni survives the old expiry and a rolling restart" {
  # Open connections outlive the expiry, so a slow renewal does no harm.
  shorten_client pg 60
  old=$(<"$FOLDER/pg.crt")
  for node in pg1 pg2; do tar -c -C "$FOLDER" pg.crt pg.key | on $node sh -c 'cd /etc/patroni/etcd && tar -x && chown postgres pg.*'; done
  renew 'pg1 pg2'
  eventually 70 has_expired "$old"
  runbook 04-cluster --restart --yes
  not_demoted
  runbook status
  runbook all --dry-run
}
