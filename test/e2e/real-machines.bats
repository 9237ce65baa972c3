#!/usr/bin/env bats
# Hosts that are not a clean Debian. The tests run in order, and each keeps the oddities of the tests before it.
# bats file_tags=thorough
# shellcheck disable=SC2016 # expands on the hosts

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-real
  for host in $HOSTS; do
    for member in $MEMBERS; do
      ip=$(address "$member")
      [ "$member" != "$host" ] || ip=127.0.1.1
      echo "$ip $member.example.test"
    done | on "$host" sh -c 'cat >>/etc/hosts'
  done
  # ssh keeps the addresses, because this machine does not know the names.
  for member in $MEMBERS; do
    sed -i "s/^\( *$member:\) \([0-9.]*\)$/\1 { address: \2, peerAddress: $member.example.test }/" "$INVENTORY"
  done
  grep -q peerAddress "$INVENTORY"
}
teardown_file() { lab_down; }

@test "preflight reports masked units, a mounted data directory, an old binary and a dead resolver together" {
  on etcd1 sh -ec 'systemctl mask etcd; cp /bin/false /usr/local/bin/etcdctl'
  on etcd2 sh -ec 'mkdir -p "$0" /var/lib/etcd/disk; mount --bind /var/lib/etcd/disk "$0"' /var/lib/etcd/etcd2.etcd
  on etcd3 sh -ec 'printf "#!/bin/sh\n[ \$1 != ahosts ] || exec sleep 100\n" >"$0"; chmod +x "$0"' /usr/local/bin/getent
  on lb1 systemctl mask --runtime haproxy
  run -5 runbook all --yes
  [[ $output == *'etcd1: etcd.service is masked'* ]]
  [[ $output == *'PATH has other etcd binaries: /usr/local/bin/etcdctl'* ]]
  [[ $output == *'etcd2.etcd is a mount point'* ]]
  [[ $output == *"etcd3: it can't resolve etcd1.example.test: DNS did not answer"* ]]
  [[ $output == *'systemctl unmask --runtime haproxy.service'* ]]
  each test ! -e /opt/etcd

  on etcd1 systemctl unmask etcd.service
  on etcd2 sh -ec 'umount /var/lib/etcd/etcd2.etcd; rmdir /var/lib/etcd/disk'
  on etcd3 rm /usr/local/bin/getent
  on lb1 systemctl unmask --runtime haproxy.service
}

@test "a cluster forms despite proxies, default limits, 127.0.1.1 and a user etcd without its group" {
  each sh -ec '
    mkdir -p /etc/systemd/system.conf.d
    printf "%s\n" [Manager] "DefaultEnvironment=HTTPS_PROXY=$0 https_proxy=$0 GOGC=off" DefaultStandardOutput=null \
      DefaultLimitFSIZE=50M >/etc/systemd/system.conf.d/site.conf
    systemctl daemon-reexec
    echo "https_proxy=$0" >>/etc/environment' http://127.0.0.1:9
  ssh -F "$LAB_KEYS/config" -S none etcd1 printenv https_proxy
  on etcd3 useradd --system --gid users --no-create-home etcd
  runbook all --yes
  unchanged all
  run -1 on etcd1 sh -c 'grep -z GOGC=off "/proc/$(systemctl show -p MainPID --value etcd)/environ"'
  on etcd1 sh -c 'journalctl -u etcd | grep -q "ready to serve"'
}

@test "etcdctl in a login shell uses neither the proxy nor the old binary" {
  on etcd1 env https_proxy=http://127.0.0.1:9 bash -lc 'etcdctl endpoint health && ETCDCTL_ENDPOINTS=old:2379 etcdctl version'
}

@test "etcd writes a log file, and the units do without user namespaces that the next boot disables" {
  # The hosts share this machine's kernel, so they must be unable to apply the setting.
  on etcd2 test ! -w /proc/sys/user/max_user_namespaces
  on etcd2 sh -ec 'mkdir -p /etc/sysctl.d; echo "user.max_user_namespaces = 0" >/etc/sysctl.d/90-hardening.conf'
  setting 'config: { log-outputs: [stderr, /var/log/etcd/etcd.log], enable-log-rotation: true }'
  run -0 runbook all --yes
  [[ $output == *'etcd2: user namespaces will be disabled at the next boot'* ]]
  [ "$(each systemctl show -p PrivateUsers --value etcd etcd-backup | xargs)" = 'yes yes no no yes yes' ]
  on etcd2 systemctl start etcd-backup
  each grep -q 'ready to serve' /var/log/etcd/etcd.log
  unchanged all
}

@test "etcd starts when its data disk arrives after a failed mount" {
  on etcd3 sh -ec '
    systemctl stop etcd
    mv /var/lib/etcd /srv/disk
    cd /etc/systemd/system
    printf "%s\n" [Service] Type=oneshot RemainAfterExit=yes "ExecStart=/usr/bin/test -e /run/attached" >disk.service
    printf "%s\n" [Unit] DefaultDependencies=no Requires=disk.service After=disk.service \
      [Mount] What=/srv/disk Where=/var/lib/etcd Options=bind >var-lib-etcd.mount
    systemctl daemon-reload
    systemctl start --no-block etcd'
  eventually 20 on etcd3 systemctl is-failed disk
  run -3 on etcd3 systemctl is-active etcd
  on etcd3 touch /run/attached
  eventually 30 all_serve
}
