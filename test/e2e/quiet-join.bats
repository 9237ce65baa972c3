#!/usr/bin/env bats
# Since etcd 3.6, a member that starts from the leader's snapshot can hang until the next write.
# That race needs more than 5,000 earlier raft entries. See request_raft_entry in loading.sh.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-quiet-join --lbs 0
  runbook all --yes
}

teardown_file() { lab_down; }

member_id() { ctl "$1" endpoint status | cut -d, -f2; }
writes_on() { ctl "$1" get key --consistency=s -w fields | sed -n 's/^"Version" : //p'; }

@test "a member joins a quiet cluster with 6,000 earlier writes, five times" {
  at_gateway 'kv/put?[1-6000]' --parallel -d "{\"key\":\"$(printf key | base64)\"}"
  for round in 1 2 3 4 5; do
    old=$(member_id etcd3)
    on etcd3 sh -c "systemctl stop etcd && mv /var/lib/etcd/etcd3.etcd /root/lost-$round"
    run -0 runbook 11-members --yes
    [ "$(member_id etcd3)" != "$old" ]
    [ "$(ctl etcd1 member list | grep -c ', started, .*, false$')" = 3 ]
    [ "$(writes_on etcd3)" = 6000 ]
  done
}
