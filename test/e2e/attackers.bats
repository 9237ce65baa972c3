#!/usr/bin/env bats
# Tries the column "cannot" of SECURITY.md, with TLS and authentication on. The last test removes the load balancer.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-attackers --members 1 --lbs 1
  sed -i '/^    members:$/i\    access: { team: /team/ }' "$INVENTORY"
  runbook all --yes
  etcdctls etcd1 put /secret/key precious
  on etcd1 systemctl start etcd-backup
  on etcd1 cat /opt/etcd/bin/etcdctl | on lb1 sh -c 'cat >/usr/local/bin/etcdctl && chmod 755 /usr/local/bin/etcdctl'
  tar -C "$ROOT/test/lab/pki/$LAB/access" -c team | on lb1 tar -C /root -x --no-same-owner
}

teardown_file() {
  lab_down
  forget_cluster
}

SSL=/etc/etcd/ssl
CHECK=/etc/haproxy/etcd/check/tls.pem

as_user() { on etcd1 runuser -u "$1" -- "${@:2}"; } # USER COMMAND…
as_client() { on lb1 sh -c "cd /root/team && . ./etcdctl.env && etcdctl $*"; }
on_load_balancer() {
  on lb1 etcdctl --endpoints="https://$(address etcd1):2379" --cacert=/etc/haproxy/etcd/client-ca.crt --cert="$CHECK" --key="$CHECK" "$@"
}

# peer_answer CURL_OPTION…: the HTTP status of the peer port, or 000
peer_answer() {
  on etcd1 curl --http1.1 -so /dev/null -w '%{http_code}' --cacert $SSL/peer-ca.crt "$@" "https://$(address etcd1):2380/version" || :
}

# denied COMMAND…: it fails for lack of a permission, not for another reason
denied() {
  run ! "$@"
  [[ ${output,,} == *'permission denied'* || $output == *'user name not found'* ]]
}

@test "a local user reads certificates, but no key, no data and no backup" {
  as_user nobody cat $SSL/client-ca.crt $SSL/server/tls.crt
  for pair in server peer client; do denied as_user nobody cat "$SSL/$pair/tls.key"; done
  denied as_user nobody cat /var/lib/etcd/etcd1.etcd/member/snap/db
  denied as_user nobody ls "/var/backups/etcd/$LAB"
  run ! as_user nobody /opt/etcd/bin/etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$SSL/client-ca.crt get /secret/key
  [[ $output == *'deadline exceeded'* ]]
}

@test "the user etcd reads its own keys and data, but neither the admin key nor a backup" {
  as_user etcd test -r $SSL/server/tls.key -a -r /var/lib/etcd/etcd1.etcd/member/snap/db
  denied as_user etcd cat $SSL/client/tls.key
  denied as_user etcd ls "/var/backups/etcd/$LAB"
}

@test "a client uses its prefix, but no other key, and changes no member and no user" {
  as_client put /team/key mine
  denied as_client get /secret/key
  denied as_client put /secret/key forged
  denied as_client del /secret/key
  denied as_client snapshot save /root/all.db
  denied as_client member add intruder --learner --peer-urls="https://$(address lb1):2380"
  denied as_client user grant-role team root
  denied as_client auth disable
}

@test "root on a load balancer connects to a member, but reads no key" {
  on_load_balancer member list
  denied on_load_balancer get /secret/key
}

@test "root on a load balancer has no key of a member or a CA, and the peer port rejects its certificate" {
  [ "$(on lb1 sh -c 'grep -rl "PRIVATE KEY" /etc/haproxy | xargs -n 1 basename | sort -u')" = tls.pem ]
  on lb1 cat $CHECK | on etcd1 sh -c 'cat >/root/check.pem'
  [ "$(peer_answer --cert $SSL/peer/tls.crt --key $SSL/peer/tls.key)" = 200 ]
  [ "$(peer_answer --cert /root/check.pem)" = 000 ]
}

@test "the login banner of a host empties no file of the operator, and is not advice" {
  echo precious >"$BATS_TEST_TMPDIR/ca.key"
  echo "Offending key in --expression=w $BATS_TEST_TMPDIR/ca.key:1" | on lb1 sh -c 'cat >/etc/banner'
  on lb1 sh -c 'printf "Banner /etc/banner\nDenyUsers root\n" >/etc/ssh/sshd_config.d/hostile.conf && systemctl reload ssh'
  eventually 10 sh -c "! ssh -F '$LAB_KEYS/config' -o ControlPath=none lb1 true"
  run runbook all --dry-run
  as_root lb1 sh -c 'rm /etc/ssh/sshd_config.d/hostile.conf && systemctl reload ssh'
  [ "$status" = 3 ]
  [ "$(cat "$BATS_TEST_TMPDIR/ca.key")" = precious ]
  [[ $output == *'does not accept the key'* && $output != *'ssh-keygen -R'* ]]
  eventually 10 on lb1 true
}

@test "a load balancer that hides a new certificate loses it with its removal" {
  on lb1 cp -rL "${CHECK%/*}" /root/old
  on lb1 sh -c 'cat >/usr/local/sbin/install && chmod +x /usr/local/sbin/install' <<'END'
#!/bin/sh
for last; do :; done
/usr/bin/install "$@" || exit
case $last in /etc/haproxy/etcd/.check-*/tls.*)
  cp "$last" "/root/hidden-${last##*/}"
  cat "/root/old/${last##*/}" >"$last" ;;
esac
END
  on lb1 sh -c "echo >>$CHECK"
  runbook 05-pki
  CHECK=/root/hidden-tls.pem on_load_balancer member list

  sed -i '/^    loadBalancers:$/d; /^      lb1:/d' "$INVENTORY"
  runbook 07-haproxy --confirm-cluster "$LAB"
  CHECK=/root/hidden-tls.pem run ! on_load_balancer member list
  etcdctls etcd1 member list
}
