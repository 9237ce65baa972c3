#!/usr/bin/env bats
# The credentials of a plain service change on three nodes, while each node writes. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/plain-client.bash
load clients/shop.bash
load pki/shorten.bash

setup_file() {
  lab_up e2e-credentials --members 3 --lbs 2
  start_shop
  client
  runbook 13-client-access --yes
}
teardown_file() { lab_down; }

setup() {
  OLD=$BATS_TEST_TMPDIR/old
  cp -rL "$FOLDER" "$OLD"
  watch_gaps
}
teardown() {
  remove_hooks
  free_disk lb1
}

fill_disk() {
  on "$1" sh -ec "cp -a $FILES /root/files; mount -t tmpfs -o size=1m,mode=755 none $FILES; cp -a /root/files/. $FILES; rm -r /root/files
    ! cat /dev/zero >$FILES/ballast 2>/dev/null"
}
free_disk() { on "$1" sh -ec "! mountpoint -q $FILES || umount $FILES"; }

# kill_in_delivery NODE NAME [FLAG…]: kills the run while it restarts the client on this node
kill_in_delivery() {
  on "$1" rm -f /root/reached
  hook "$1" start 'touch /root/reached; while [ -s /etc/shop/start ]; do sleep 0.2; done'
  begin "${@:2}"
  eventually 300 on "$1" test -e /root/reached
  kill_run
  hook "$1" start ''
}

users() { ctl etcd2 user list | grep shop | xargs; }
login_on() { on "$1" sed -n 's/^export ETCDCTL_USER="\([^:]*\):.*\/\(password[.a-z]*\).*/\1 \2/p' $FILES/etcdctl.env; }

@test 'H12: a revocation delivers first, and each node keeps writing' {
  is_accepted "$OLD"
  run -0 runbook 13-client-access --revoke shop --yes
  kept_writing "${NODES[@]}"
  [[ $output == *'Deliver the files of shop to etcd1'*'Update the certificate revocation list'* ]]
  run ! is_accepted "$OLD"
  all_work
}

@test 'after a kill, each node keeps writing, and status fails until the revocation is finished' {
  kill_in_delivery lb2 13-client-access --revoke shop --yes
  has_certificate etcd1 "$OLD/shop.crt"
  run -1 runbook status
  [[ $output == *[Rr]evo*13-client-access* ]]
  issued=$(<"$FOLDER/shop.crt")
  run -5 runbook 13-client-access --revoke shop --yes --wait 5m
  [[ $output == *'this run only finishes it'* ]]
  [ "$(<"$FOLDER/shop.crt")" = "$issued" ]
  kept_writing "${NODES[@]}"
  run ! is_accepted "$OLD"
  all_work
  run -0 runbook status
}

@test 'a full disk does not stop a revocation, and only that node is locked out' {
  fill_disk lb1
  run -1 runbook 13-client-access --revoke shop --yes
  kept_writing lb2 etcd1
  [[ $output == *"$FILES on $(address lb1)"*'space is left'*'Resume with this command'*13-client-access.ts* ]]
  run ! is_accepted "$OLD"
  works lb2 etcd1
  free_disk lb1
  run -0 runbook 13-client-access --yes
  all_work
}

@test '--now revokes before the first delivery' {
  run -0 runbook 13-client-access --revoke shop --yes --now
  [[ ${output%%Deliver the files*} == *'Update the certificate revocation list'* ]]
  run ! is_accepted "$OLD"
  all_work
}

@test 'a client that was broken before keeps its new files and stops no other node, and each node shows its own cause' {
  hook lb1 check 'echo no licence; false'
  hook lb2 check 'sleep 1000'
  due
  SECONDS=0
  run -1 runbook 05-pki
  [ $SECONDS -lt 200 ]
  kept_writing "${NODES[@]}"
  grep -E "$(address lb1) did not accept.*no licence" <<<"$output"
  grep -E "$(address lb2) did not accept.*timeout.*the check of shop" <<<"$output"
  [[ $output == *"$(address lb1) keeps the change, because its client did not work before"* ]]
  all_work
}

@test 'a unit that was stopped and shows failed gets its files, and stays stopped' {
  on lb1 systemctl stop shop
  on lb1 systemctl is-failed shop
  due
  run -0 runbook 05-pki
  [[ $output == *"shop.service on $(address lb1) has its new files"* ]]
  has_certificate lb1
  on lb1 systemctl is-failed shop
  on lb1 systemctl start shop
  all_work
}

@test 'a client that needs 60 s to start is restarted once, and keeps its files' {
  hook lb1 start 'echo started >>/root/starts'
  hook lb1 check '! find /root/starts -mmin -1 | grep .'
  due
  run -0 runbook 05-pki
  kept_writing "${NODES[@]}"
  [ "$(on lb1 cat /root/starts)" = started ]
  all_work
}

@test 'a client of the HTTP gateway gets its first password' {
  with_password
  run -0 runbook 13-client-access --yes
  kept_writing "${NODES[@]}"
  all_work
  [ "$(on lb2 stat -c '%U %a' $FILES/password)" = 'shop 600' ]
}

@test 'a new password reaches the nodes through a second user, also after a kill' {
  kill_in_delivery lb2 13-client-access --new-password shop --yes
  [ "$(users)" = 'shop shop+next' ]
  [ "$(login_on lb1), $(login_on etcd1)" = 'shop+next password.next, shop password' ]
  on lb1 cat $FILES/password.next | cmp - "$FOLDER/password"
  is_accepted "$OLD"
  run -5 runbook 13-client-access --new-password shop --yes --wait 5m
  [[ $output == *'this run only finishes it'* ]]
  cmp "$OLD/shop.crt" "$FOLDER/shop.crt"
  kept_writing "${NODES[@]}"
  [ "$(users)" = shop ]
  for node in "${NODES[@]}"; do
    [ "$(login_on "$node")" = 'shop password' ]
    on "$node" cat $FILES/password | cmp - "$FOLDER/password"
  done
  run ! is_accepted "$OLD"
  run -1 grep -rFf "$FOLDER/password" "$ROOT/test/lab/.runs"
  all_work
}

@test 'the old password stays valid while a working node has a full disk' {
  fill_disk lb1
  run -5 runbook 13-client-access --new-password shop --yes
  cmp "$OLD/password" "$FOLDER/password"
  [[ $output == *"$FILES on $(address lb1)"*'space is left'*'old password still works'* ]]
  is_accepted "$OLD"
  free_disk lb1
  run -0 runbook 13-client-access --new-password shop --yes
  kept_writing "${NODES[@]}"
  run ! is_accepted "$OLD"
  all_work
}

@test '--revoke ends the certificate and the password, and each node keeps writing' {
  run -10 runbook 13-client-access --revoke shop --dry-run
  diff -r "$OLD" "$FOLDER"
  run -0 runbook 13-client-access --revoke shop --yes
  kept_writing "${NODES[@]}"
  cp -r "$OLD" "$OLD.password"
  cp "$FOLDER/password" "$OLD"
  run ! is_accepted "$OLD"
  cp "$FOLDER"/shop.{crt,key} "$OLD.password"
  run ! is_accepted "$OLD.password"
  is_accepted "$FOLDER"
  all_work
  unchanged 13-client-access
  run -0 runbook status
}

@test 'a node that leaves loses its access in the same run, and an old inventory does not give it back' {
  with_password "s/$(address lb2),//"
  run -5 runbook 13-client-access --yes
  [[ $output == *"Not revoking $(address lb2) (shop)"* ]]
  is_accepted "$OLD"
  run -0 runbook 13-client-access --yes --confirm-cluster "$LAB"
  kept_writing lb1 etcd1
  run ! is_accepted "$OLD"
  cp "$FOLDER"/shop.{crt,key} "$OLD"
  run ! is_accepted "$OLD"
  works lb1 etcd1

  before=$(state_of lb2)
  with_password
  for name in 05-pki 13-client-access; do
    run -5 runbook $name --yes
    [[ $output == *"$(address lb2) was removed from the nodes of shop"* ]]
  done
  [ "$(state_of lb2)" = "$before" ]
  run -0 runbook 13-client-access --yes --confirm-cluster "$LAB"
  all_work
}

@test 'a restore restarts each unit' {
  runbook 08-backup --now
  before=$(states | grep MainPID)
  run -0 runbook 09-restore --snapshot latest --yes --confirm-cluster "$LAB"
  run -1 grep -xF "$before" <<<"$(states)"
  all_work
}

@test "below a directory of the client's user, that user writes the files, and rolls them back" {
  on lb1 sh -ec 'chown shop: /etc/shop; chmod 700 /etc/shop'
  due
  run -0 runbook 05-pki
  kept_writing "${NODES[@]}"
  [ "$(on lb1 stat -c '%U %a' /etc/shop $FILES $FILES/shop.{crt,key} | xargs)" = 'shop 700 shop 755 shop 644 shop 600' ]
  all_work
  unchanged 13-client-access

  with_new_certificate lb1 start false
  due
  run -1 runbook 05-pki
  [[ $output == *"$(address lb1) is rolled back and healthy"* ]]
  on lb1 cmp /etc/shop/pinned $FILES/shop.crt
  hook lb1 start ''
  run -0 runbook 05-pki
  all_work
}

@test 'a client in its home gets its files there, and a unit reads them with EnvironmentFile=' {
  start_plain_client lb2 billing /home/billing/etcd
  on lb2 install -d -m 700 -o billing -g billing /home/billing
  with_password "s|\$|, $(plain_client billing lb2 | sed s,/etc/,/home/,)|"
  run -0 runbook 13-client-access --yes
  [ "$(on lb2 find /home/billing -printf '%u\n' | sort -u)" = billing ]
  on lb2 systemd-run --wait -p User=billing -p EnvironmentFile=/home/billing/etcd/etcdctl.env etcdctl put /billing/unit x
  run -0 runbook status
}
