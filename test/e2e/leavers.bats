#!/usr/bin/env bats
# Members leave or are replaced while authentication is on. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-leavers --members 4 --lbs 0
  runbook all --yes
  TOKEN=$(on etcd1 journalctl -u etcd | grep -om 1 "$LAB"'\.bootstrap-[0-9TZ]*')
  export TOKEN
}

teardown_file() { lab_down; }

members() { runbook 11-members --yes --confirm-cluster "$LAB" "$@"; }
three_vote() { [ "$(ctl etcd1 member list | awk -F ', ' '{ printf "%s ", $NF }')" = 'false false false ' ]; }
make_leader() { etcdctls etcd1 move-leader "$(ctl etcd1 member list | awk -F ', ' -v name="$1" '$3 == name { print $1 }')"; }
copy_keys() { on "$1" tar -C /etc/etcd/ssl -ch client server peer | tar -C "$BATS_TEST_TMPDIR" -x; }

# accepted HOST: prints the copied certificates that etcd1 accepts. The peer port also checks the source, so HOST connects.
accepted() {
  tar -C "$BATS_TEST_TMPDIR" -c client server peer | on "$1" tar -C /root -x
  for use in client:2379 server:2379 peer:2380; do
    printf 'GET /version HTTP/1.0\r\n\r\n' |
      on "$1" timeout 10 openssl s_client -quiet -connect "$(address etcd1):${use#*:}" \
        -cert "/root/${use%:*}/tls.crt" -key "/root/${use%:*}/tls.key" 2>/dev/null |
      grep -q etcdserver && echo "${use%:*}"
  done | xargs
}

# wipe HOST: deletes its data, and writes a configuration with the token of the bootstrap, as older clusters have it.
wipe() {
  on "$1" sh -c "systemctl stop etcd && rm -r /var/lib/etcd/$1.etcd/member &&
    sed 's/^initial-cluster-token:.*/initial-cluster-token: $TOKEN/' /etc/etcd/etcd.yaml >/run/empty.yaml"
}

# start_empty_alone ERROR: etcd3 writes a new log while its peers are unreachable, and then logs this error.
start_empty_alone() {
  make_leader etcd1
  wipe etcd3
  fault partition etcd3 --peers
  on etcd3 systemd-run --collect --unit empty --uid etcd /opt/etcd/bin/etcd --config-file /run/empty.yaml
  eventually 60 on etcd3 test -d /var/lib/etcd/etcd3.etcd/member/wal
  on etcd3 systemctl stop empty
  fault heal etcd3
  on etcd3 systemctl start etcd --no-block
  eventually 60 on etcd3 sh -c "journalctl -u etcd | grep -q '$1'"
}

@test "a member that started empty with a new log is replaced" {
  start_empty_alone tocommit
  run -1 runbook status
  [[ $output == *'11-members.ts'*'--replace etcd3'* ]]
  members --replace etcd3
  all_serve
}

@test "a member that an interrupted run removed is retired, and all its certificates are revoked" {
  copy_keys etcd4
  [ "$(accepted etcd4)" = 'client server peer' ]
  alter '/^      etcd4:/d'
  begin 11-members --yes --confirm-cluster "$LAB"
  eventually 120 happened '"phase":"end".*"step":"Remove etcd4'
  kill_run
  runbook 11-members --yes --wait 2m --confirm-cluster "$LAB"
  [ "$(accepted etcd4)" = '' ]
  on etcd4 sh -c 'ls -d /var/lib/etcd/*.etcd.before-*/member'
  run ! on etcd4 systemctl is-enabled etcd-backup.timer
}

@test "a member that was started empty is replaced despite a leftover learner, with another member as leader" {
  make_leader etcd3
  eventually 30 ctl etcd1 member add leftover --learner --peer-urls=https://127.0.0.9:2380
  wipe etcd2
  run ! on etcd2 timeout 30 runuser -u etcd -- /opt/etcd/bin/etcd --config-file /run/empty.yaml
  [[ $output == *'has already been bootstrapped'* ]]
  members
  three_vote
}

@test "a member that started empty with another cluster ID is replaced" {
  start_empty_alone 'cluster ID mismatch'
  members
  three_vote
  all_serve
}

@test "a member whose data was deleted while it runs is replaced, as status and 04 advise" {
  on etcd2 rm -r /var/lib/etcd/etcd2.etcd
  run runbook status
  [[ $output == *'11-members.ts'* ]]
  run -5 runbook 04-cluster --yes
  [[ $output == *'11-members.ts'* ]]
  members
  three_vote
}

@test "an unreachable machine is replaced despite a mistyped member, and all its certificates are revoked" {
  copy_keys etcd2
  [ "$(accepted etcd2)" = 'client server peer' ]
  eventually 30 ctl etcd1 member remove "$(ctl etcd1 member list | awk -F ', ' '$3 == "etcd2" { print $1 }')"
  fault kill etcd2
  eventually 30 ctl etcd1 member add etcd2 --peer-urls=https://127.0.0.9:2380
  # The spare machine still has the certificates that were revoked when it left.
  spare=$(sed -n 's/^      etcd4: //p' "$BATS_FILE_TMPDIR/inventory")
  alter "/^      etcd4:/d; s/^      etcd2: .*/      etcd2: $spare/"
  members
  three_vote
  fault start etcd2
  on etcd2 true
  [ "$(accepted etcd2)" = '' ]
  unchanged all
  unchanged 11-members
}
