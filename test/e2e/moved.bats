#!/usr/bin/env bats
# All members get new addresses. The load balancer moves to the new network with them.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() { fresh moved --second-nic; }
teardown_file() { lab_down; }

@test "F3: after all members change their addresses at the same time, the printed advice recovers the cluster" {
  ids() { etcdctls etcd1 --endpoints=https://127.0.0.1:2379 member list | cut -d, -f1 | sort; }
  before=$(ids)
  etcdctls etcd1 put /moved yes
  for old in $(sed -n 's/^      [a-z]*[0-9]: \(10\.213\..*\)/\1/p' "$INVENTORY"); do
    new=${old/10.213./10.212.}
    sed -n "s/^$old /$new /p" "$LAB_KEYS/known_hosts" >>"$LAB_KEYS/known_hosts"
    sed -i "s/: $old\$/: $new/" "$INVENTORY"
    sed -i "s/ $old\$/ $new/" "$LAB_KEYS/config"
  done
  for member in $MEMBERS; do
    # shellcheck disable=SC2016 # expands over there
    as_root "$member" sh -c 'ip -o -4 address show dev eth0 | while read -r _ _ _ address _; do ip address del "$address" dev eth0; done
      systemctl restart etcd --no-block'
  done
  eventually 30 eval '! ctl etcd1 endpoint health && ! ctl etcd2 endpoint health && ! ctl etcd3 endpoint health'
  run -5 runbook 11-members --yes
  [ "$(printed 'ssh .* ip (address|route) add' | wc -l)" = 9 ]
  follow ssh
  eventually 60 all_serve
  run -0 runbook 11-members --yes
  [ "$(ids)" = "$before" ]
  [ "$(ctl etcd2 get /moved --print-value-only)" = yes ]
  unchanged all
}
