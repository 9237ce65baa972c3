#!/usr/bin/env bats
# Root on one of three members attacks another host through the nightly renewal.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() { cluster_up; }
teardown_file() { lab_down; }

@test "H3: root on a member runs no command on a load balancer through a renewal" {
  # dash's echo turns these escapes into lines, and HAProxy starts a `program` as root.
  url='https://[a 127.0.0.1:1\nglobal\nmaster-worker\nprogram p\ncommand /bin/sh -c "id >/root/proof"\nbackend rest\n\\c]:2379,'
  settings=$(on etcd2 cat /etc/etcd/etcd.yaml) key='advertise-client-urls: '
  printf '%s\n' "${settings/$'\n'$key/$'\n'$key"$url"}" | on etcd2 sh -c 'cat >/etc/etcd/etcd.yaml'
  # The next renewal replaces a certificate that a member has revoked. A majority would make it refuse.
  serial=$(certificate lb1 /etc/haproxy/etcd/check/tls.pem -serial)
  (cd "$ROOT" && node --input-type=module -e "
    import { encodeCrl } from './runbooks/etcd/pki/crl.ts'
    process.stdout.write(encodeCrl(['${serial#*=}']))") | on etcd2 sh -c 'cat >/etc/etcd/ssl/revoked.crl'

  runbook 05-pki </dev/null || :
  run ! on lb1 cat /root/proof
  [ "$(certificate lb1 /etc/haproxy/etcd/check/tls.pem -serial)" != "$serial" ]
}
