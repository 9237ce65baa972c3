#!/usr/bin/env bats
# Hosts are compared before the setup and after the removal. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load config/host-files.bash
load cluster/unmanaged.bash

setup_file() {
  lab_up e2e-remove --etcd 3.4.23
  lab checkpoint --name "$LAB"
}
teardown_file() { lab_down; }
setup() { RUN=''; }
teardown() { [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :; }

# Prints the files, units, addresses, ports and rules of all hosts, except what docs/hosts.md lists as staying.
# shellcheck disable=SC2016 # expands over there
machines() {
  for host in $HOSTS; do
    on "$host" sh -c '
      find /etc /opt /root /usr/local /usr/libexec /usr/sbin /var/backups /var/lib -printf "%p %y %l\n" | sed "s/ f $//"
      find /etc /usr/local -type f -exec md5sum {} + | sed -E "s/(.*)  (.*)/\2 \1/"
      systemctl list-units --plain --no-legend "etcd*" "haproxy*" "keepalived*"
      getent passwd etcd; getent group etcd; find /etc /var -nouser -o -nogroup
      ip -br -4 address; ss -Hltn; nft list tables; apt-mark showhold' |
      without_system_files | grep -vE -e '^/etc/(passwd|shadow|group|gshadow|ld\.so\.cache)' \
      -e '^/var/(lib/etcd |lib/etcd/etcd.\.etcd\.removed-|backups/etcd)' | sort | sed "s/^/$host /"
  done
}

remove() { runbook 19-remove --confirm-cluster "$LAB" "$@"; }

# Runs the commands that a removal has printed.
bring_back() {
  local command
  while read -ra command; do
    runbook "${command[@]}" --yes --confirm-cluster "$LAB" </dev/null
  done < <(sed -nE 's/ --(hosts|cluster) [^ ]+//g; s,.*zx [^ ]*runbooks/(.*)\.ts,\1,p' <<<"$1")
}

@test "G9: after a removal that is killed and resumed, the hosts are as before, except for data and backups" {
  for host in $HOSTS; do
    on "$host" sh -c 'apt-get -qq update && apt-get -qq -y install nftables && nft add table inet other &&
      mkdir -p /var/lib/prometheus/node-exporter && echo "# unmanaged" >/etc/profile.d/etcd.sh'
  done
  # The dependencies of packages stay.
  on lb1 sh -c 'apt-get -qq -y --no-install-recommends install haproxy keepalived && apt-get -qq -y purge haproxy keepalived'
  on etcd3 sh -c 'nft flush ruleset && apt-get -qq -y purge nftables'
  before=$(machines)
  alter "/^    members:\$/i\\    virtualAddress: $(address lb1 | sed 's/[0-9]*$/100/')\n    firewall: nftables\n    pki: { trustStore: true }"
  runbook all --yes --adopt --confirm-cluster "$LAB"

  installed=$(footprint)
  on etcd1 systemd-run --unit watcher /opt/etcd/bin/etcdctls watch /a
  run -10 runbook 19-remove --dry-run
  [[ $output == *"Clients are connected from $(address etcd1)"* ]]
  run -2 runbook 19-remove --yes
  [ "$(footprint | grep -v /var/backups)" = "$(grep -v /var/backups <<<"$installed")" ]
  on etcd1 systemctl stop watcher

  # shellcheck disable=SC2016 # expands over there
  on etcd1 sh -c 'n=1; while /opt/etcd/bin/etcdctls put /count $n >/dev/null; do echo $n; n=$((n + 1)); done' \
    >"$BATS_FILE_TMPDIR/acknowledged" 3>&- &
  begin 19-remove --confirm-cluster "$LAB"
  eventually 120 happened "$CHANGED.*Stop members"
  sometime 8
  kill_run
  run -5 runbook 04-cluster
  [[ $output == *'19-remove is not finished'* ]]
  run -0 remove --wait 2m
  [[ $output == *'/var/lib/etcd/etcd3.etcd.removed-'*"/var/backups/etcd/$LAB"* ]]
  each sh -c 'test -s /var/lib/etcd/*.removed-*/member/snap/db'

  unchanged 19-remove
  run -5 runbook all --yes
  [[ $output == *"The cluster $LAB was removed"* ]]
  run ! runbook status
  [[ $output == *"The cluster $LAB was removed"* ]]
  diff <(echo "$before") <(machines)
}

@test "G9: the printed commands bring a removed cluster back, with every acknowledged write" {
  bring_back "$(remove)"
  all_serve
  [ "$(etcdctls etcd2 get /count --print-value-only)" -ge "$(tail -n 1 "$BATS_FILE_TMPDIR/acknowledged")" ]
}

@test "G9: a cluster without quorum is removed, and an unreachable member follows later" {
  fault kill etcd3
  on etcd2 systemctl stop etcd
  # This leaves the virtual IP behind.
  on lb1 sh -c 'systemctl kill -s KILL keepalived; systemctl stop keepalived'
  run -3 remove
  run -0 remove --without etcd3
  [[ $output == *'has no quorum'*'Nothing was removed from etcd3'* ]]
  [[ $(on lb1 ip -br -4 address) != *.100/* ]]
  fault start etcd3
  run -5 remove
  run ! runbook status
  [[ $output == *'but not from etcd3'*'19-remove.ts'*'--skip-backup'* ]]
  remove --skip-backup
  each test ! -e /etc/etcd
}

@test "G9: without a last backup, the guide's commands bring the later writes back from the renamed data" {
  bring_back "$(remove)"
  etcdctls etcd1 put /late precious
  run -0 remove --skip-backup
  [[ $output == *'lose all later writes'*'Bring it back'* ]]
  cd "$BATS_TEST_TMPDIR"
  mkdir backups
  on etcd1 cat "$(grep -o '/var/lib/etcd/etcd1\S*removed-\S*' <<<"$output" | tail -n 1)/member/snap/db" >backups/removed.db
  eval "$(grep '^openssl' "$ROOT/docs/hosts.md")"
  bring_back "$(grep -A 1 '^npx zx .*/removed.snapshot' "$ROOT/docs/hosts.md" | sed 's/$/ --adopt/')"
  [ "$(etcdctls etcd2 get /late --print-value-only)" = precious ]
}

@test "G9: an adopted package gets its settings back, and its unit starts only with the data" {
  lab rollback --name "$LAB"
  forget_cluster
  alter 's/from: mirror/from: package/; /^      \(url\|sha256\|lb1\):/d; /loadBalancers/d; s/^    etcd:$/&\n      style: env/'
  debian
  eventually 60 on etcd1 etcdctl put /theirs precious
  settings=$(each cat /etc/default/etcd)
  sed -i 's/^      etcd\([123]\):/      node\1:/' "$INVENTORY"
  runbook 17-adopt --yes
  runbook 08-backup
  remove
  unchanged 19-remove
  [ "$(each cat /etc/default/etcd)" = "$settings" ]
  [ -z "$(each apt-mark showhold)" ]
  each sh -c '! systemctl is-enabled etcd && systemctl start etcd 2>&1 | grep Assertion'

  # shellcheck disable=SC2016 # expands over there
  each sh -c 'data=$(echo /var/lib/etcd/*.removed-*) && mv "$data" "${data%.*}" && systemctl start etcd --no-block'
  eventually 60 on etcd1 sh -c 'etcdctl get /theirs | grep precious'
  run -5 remove
}
