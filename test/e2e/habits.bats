#!/usr/bin/env bats
# Hosts with a sudo user, another ssh port, their own host names, and a load balancer on a member.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-habits --lbs 0 --user alice --port 2222 --hostnames other
  # The balancer is the second member's machine.
  stacked="    loadBalancers: { lb1: $(address etcd2) }\n    haproxy: { port: 12379 }"
  sed -i "s/^    ssh:\$/$stacked\n&/" "$INVENTORY"
}

teardown_file() {
  lab_down
}

@test "the chain works as a sudo user, on another ssh port, with other host names than the inventory's" {
  run -0 on etcd1 sh -c 'id -un; hostname; ss -Hltn sport = :22'
  [ "$output" = "$(printf 'alice\nvm-11')" ]
  run -0 runbook all --yes
  [ "$(grep -cE '^ +etcd[123] .* (leader|follower) .* up ' <<<"$output")" = 3 ]
  run -0 on etcd1 sudo /opt/etcd/bin/etcdctls member list
  for host in $MEMBERS; do [[ $output == *", started, $host, https://$(address "$host"):2380, "* ]]; done
}

@test "a second run changes nothing" {
  unchanged all
}

@test "--timings shows the time for each host" {
  run -0 runbook all --timings
  [ "$(grep -cE '^ +etcd[123] +[0-9]+ +[0-9.]+ s +[0-9.]+ s$' <<<"$output")" = 3 ]
}

@test "A1: a wrong address or a wrong host is reported before any change" {
  other=$BATS_TEST_TMPDIR/hosts.yaml
  sed -e "s,keys/,$ROOT/test/lab/&," -e "s/^      etcd3: \(.*\)/      etcd3: { address: \1, interface: eth7 }/" \
    "$INVENTORY" >"$other"
  INVENTORY=$other run -5 runbook 00-preflight
  [[ $output == *etcd3*eth7* ]]
}

@test "A1: a missing route between members is reported before any change" {
  there=$(address etcd3)
  as_root etcd2 ip route add unreachable "$there"
  run -5 runbook 00-preflight
  [[ $output == *"no route to etcd3 ($there)"* ]]
  as_root etcd2 ip route del unreachable "$there"
  # If the route led to the leader, TCP needs time to retry.
  eventually 30 as_root etcd2 /opt/etcd/bin/etcdctls --endpoints="https://$(address etcd2):2379" endpoint health
}

@test "E1: a member that is also the load balancer uses one connection, and serves on both ports" {
  run -0 runbook all --json
  [ "$(grep -c '"event":"timing"' <<<"$output")" = 3 ]
  for turn in 1 2 3 4 5 6; do
    [ "$(on etcd1 sudo /opt/etcd/bin/etcdctls --endpoints=https://lb1:12379 put "/stacked/$turn" yes)" = OK ]
  done
  run -0 on etcd2 sudo ss -Hltnp
  [[ $output == *':12379 '*haproxy* && $output == *':2379 '*etcd* ]]
}

@test "A3: etcdctl works for users in the admin group, and explains the refusal to other users" {
  run ! on etcd1 bash -lc 'etcdctl --command-timeout=1s member list'
  [[ $output == *'sudo'* ]]
  sed -i 's/^    ssh:$/    adminGroup: etcd-admin\n&/' "$INVENTORY"
  runbook 05-pki
  on etcd1 sudo usermod -aG etcd-admin alice
  ssh -F "$LAB_KEYS/config" -O exit etcd1 # a group counts from the next login on
  run -0 on etcd1 bash -lc 'etcdctl member list'
  [ "$(grep -c ', started, ' <<<"$output")" = 3 ]
  unchanged all
}

@test "--limit applies the run to only the named hosts" {
  each sudo sh -c 'echo "# by hand" >>/etc/profile.d/etcd.sh'
  run -0 runbook 01-install --limit etcd2 --json
  [[ ${lines[-1]} == *'"exit":0,"changed":1,'* ]]
  run ! on etcd2 grep 'by hand' /etc/profile.d/etcd.sh
  on etcd1 grep 'by hand' /etc/profile.d/etcd.sh
  run -0 runbook 01-install --json
  [[ ${lines[-1]} == *'"exit":0,"changed":2,'* ]]
}

@test "A2: the archive is pushed to hosts that cannot download it" {
  local archives=$BATS_TEST_TMPDIR/archives version url archive
  version=$(awk '$1 == "version:" { print $2 }' "$INVENTORY")
  url=$(awk '$1 == "url:" { print $2 }' "$INVENTORY")
  archive=etcd-v$version-linux-$(dpkg --print-architecture).tar.gz
  mkdir "$archives"
  curl -fsS -o "$archives/$archive" "$url/v$version/$archive"
  sed -i -e 's/^      from: mirror$/      from: push/' -e "s,^      url: .*,      archives: $archives," "$INVENTORY"
  each sudo sh -c 'mv /usr/bin/curl /usr/bin/curl.away && rm /opt/etcd/*/.manifest'
  run -0 runbook 01-install --json
  [[ ${lines[-1]} == *'"exit":0,"changed":3,'* ]]
  [ "$(on etcd3 /opt/etcd/bin/etcd --version | head -n 1)" = "etcd Version: $version" ]
  unchanged 01-install
}
