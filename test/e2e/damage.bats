#!/usr/bin/env bats
# One member is damaged. The commands that status prints must give a healthy cluster with every key.
# shellcheck disable=SC2016 # the damage expands on the member

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-damage
  runbook all --yes
  on etcd1 sh -ec 'for n in $(seq 40); do /opt/etcd/bin/etcdctls put /kept/$n "$(head -c 3000 /dev/urandom | base64)"; done'
}

teardown_file() {
  lab_down
}

setup() {
  VICTIM=${VICTIM-etcd$((SRANDOM % 3 + 1))}
  PEER=etcd$((${VICTIM#etcd} % 3 + 1))
  echo "VICTIM=$VICTIM"
  all_serve
  ctl "$VICTIM" put "/kept/test/$BATS_TEST_NUMBER" "$SRANDOM"
  KEYS=$(keys "$PEER")
}

keys() { ctl "$1" get --prefix /kept/ | sha256sum; }
member_id() { ctl "$PEER" member list | awk -F ', ' -v name="$1" '$3 == name { print $1 }'; }

# damage SCRIPT: runs in the victim's data directory. `noise FILE OFFSET BYTES` overwrites a part of a file.
damage() {
  echo "damage: $1"
  on "$VICTIM" sh -ec 'noise() { head -c "$3" /dev/urandom | dd of="$1" oflag=seek_bytes seek="$2" conv=notrunc status=none; }
    '"cd /var/lib/etcd/$VICTIM.etcd; $1"
}

# while_stopped SCRIPT: then starts etcd, as a reboot would.
while_stopped() {
  damage "systemctl stop etcd; $1; systemctl daemon-reload; systemctl start etcd --no-block || :"
  eventually 30 on "$VICTIM" sh -c '! systemctl show etcd -p SubState | grep =start'
}

# during_roll SCRIPT: the damage shows only when a new setting restarts the member.
during_roll() {
  damage "$1"
  setting "config: { snapshot-count: $((20000 + BATS_TEST_NUMBER)) }"
  run -1 runbook 04-cluster --yes
  [[ $output == *"rollback of $VICTIM is not verified"*"--replace $VICTIM"* && $output != *'find the cause, then'* ]]
}

# Prints the commands of the first urgent finding in $output, except those that only read.
advice() {
  output=$(awk '/^ *(✗|!) / { urgent += /✗/; if (urgent && seen++) exit } urgent' <<<"$output") \
    printed '(ssh|[^ ]*zx) ' | grep -v -e journalctl -e status.ts
}

is_healthy() {
  runbook status
  for member in $MEMBERS; do [ "$(keys "$member")" = "$KEYS" ]; done
  [ "$(ctl "$PEER" member list | grep -c ', started, .*, false$')" = 3 ]
  settled
}

# Runs the commands of the first urgent finding in their order, until status passes. If they did not help, status must
# advise other commands.
follow_status() {
  local typed=() commands command
  run -1 runbook status
  while [ "$status" != 0 ]; do
    echo "$output"
    mapfile -t commands < <(advice)
    [ "${#commands[@]}" != 0 ]
    for command in "${commands[@]}"; do
      echo "\$ $command"
      [[ ${typed[*]} != *"<$command>"* ]]
      typed+=("<$command>")
      [ "${#typed[@]}" -le 3 ]
      case $command in
        *11-members*) command+=" --yes --confirm-cluster $LAB" ;;
        *.ts*) command+=' --yes' ;;
      esac
      bash -c "$command" </dev/null || :
      run runbook status
      [ "$status" != 0 ] || break
    done
  done
  is_healthy
}

# The replacement restarts no other member, and keeps the old data.
replace() {
  local others id
  others=$(pids | grep -v "$VICTIM") id=$(member_id "$VICTIM")
  damage "touch member/test-$BATS_TEST_NUMBER"
  run -10 runbook 11-members --replace "$VICTIM" --dry-run
  [[ $output == *"Promote $VICTIM"* ]]
  runbook 11-members --replace "$VICTIM" --confirm-cluster "$LAB"
  [ "$(pids | grep -v "$VICTIM")" = "$others" ]
  [ "$(member_id "$VICTIM")" != "$id" ]
  damage "ls ../*.before-*/member/test-$BATS_TEST_NUMBER"
}

@test 'the healthy leader is replaced, and the cluster then matches the inventory' {
  on "$PEER" /opt/etcd/bin/etcdctls move-leader "$(member_id "$VICTIM")"
  replace
  is_healthy
  runbook all --dry-run
}

@test 'one replacement repairs the settings, the unit, the certificates, a binary and planted marker files' {
  while_stopped 'for file in /etc/etcd/etcd.yaml /etc/systemd/system/etcd.service /etc/etcd/ssl/*.cr? /etc/etcd/ssl/peer/tls.key; do
      head -c 500 /dev/urandom >$file
    done
    etcd=$(readlink /opt/etcd/bin/etcd); touch -r $etcd /tmp/time; noise $etcd 0 64; touch -r /tmp/time $etcd
    install -o etcd /dev/null $PWD.restoring; touch $PWD.bootstrapping'
  replace
  is_healthy
  runbook all --dry-run
}

@test 'one replacement brings back deleted settings, certificates, binaries and the unit' {
  while_stopped 'rm -r /etc/etcd /opt/etcd /etc/systemd/system/etcd.service'
  replace
  is_healthy
  runbook all --dry-run
}

@test 'a frozen member is replaced, and pending edits of the inventory are not applied' {
  damage 'systemctl kill -s STOP etcd'
  eventually 30 ctl "$PEER" put /elected yes
  alter 's/version: .*/version: 3.7.1/; /^    etcd:$/a\      clientPort: 2479'
  replace
  alter
  is_healthy
  runbook all --dry-run
}

@test 'status resumes a replacement that was killed' {
  for stage in $(kill_at Discard Stop Add Start Promote); do
    echo "KILL_AT=$stage"
    begin 11-members --replace "$VICTIM" --confirm-cluster "$LAB"
    eventually 90 happened "$CHANGING.*\"step\":\"$stage"
    eventually 10 damage 'test -e $PWD.restoring'
    kill_run
    follow_status
  done
}

@test 'status repairs a truncated database' {
  while_stopped 'truncate -s 16384 member/snap/db'
  follow_status
}

@test 'status repairs random bytes in the header of the database' {
  while_stopped 'noise member/snap/db 0 8192'
  follow_status
}

@test 'status repairs random bytes in the pages of the database' {
  while_stopped 'noise member/snap/db 8192 $(($(stat -c %s member/snap/db) - 8192))'
  follow_status
}

@test 'status repairs random bytes at a random place in the write-ahead log' {
  while_stopped "noise member/wal/*.wal $((SRANDOM % 100)) 64"
  follow_status
}

@test 'status repairs a deleted write-ahead log' {
  while_stopped 'rm member/wal/*.wal'
  follow_status
}

@test 'status repairs data that belongs to root' {
  while_stopped 'chown -R root member'
  follow_status
}

@test 'status repairs a data directory that was deleted while etcd runs' {
  damage 'rm -r member'
  follow_status
}

@test 'status repairs data that was set back in time' {
  damage 'systemctl stop etcd; cp -a member /root/earlier; systemctl start etcd'
  for n in 1 2 3; do ctl "$VICTIM" put /later "$n"; done
  while_stopped 'rm -r member; mv /root/earlier member'
  follow_status
}

@test 'status repairs a member that was removed and added by hand, and has kept its data' {
  damage 'systemctl stop etcd'
  eventually 30 ctl "$PEER" member remove "$(member_id "$VICTIM")"
  eventually 30 ctl "$PEER" member add "$VICTIM" --peer-urls "https://$(address "$VICTIM"):2380"
  while_stopped :
  follow_status
}

@test 'status repairs truncated settings' {
  while_stopped 'truncate -s 200 /etc/etcd/etcd.yaml'
  follow_status
}

@test 'status repairs a masked unit' {
  while_stopped 'ln -sf /dev/null /etc/systemd/system/etcd.service'
  follow_status
}

@test 'status repairs random bytes in the peer key' {
  while_stopped 'noise /etc/etcd/ssl/peer/tls.key 40 40'
  follow_status
}

@test 'status repairs a marker file with random bytes' {
  while_stopped 'head -c 100 /dev/urandom >$PWD.restoring'
  follow_status
}

@test 'status repairs random bytes in the write-ahead log that show during a roll' {
  during_roll 'noise member/wal/*.wal 30 16'
  follow_status
}

@test 'status repairs a truncated database that shows during a roll' {
  # The open file is only renamed: a run detects a deleted database, and refuses the restart.
  during_roll 'cp -p member/snap/db short; truncate -s 16384 short; mv member/snap/db open; mv short member/snap/db'
  follow_status
}

@test 'status repairs a member whose data was renamed by hand after a failed roll' {
  during_roll 'chmod 0 member/snap/db'
  damage 'systemctl stop etcd; mv member /root/by-hand'
  follow_status
}

@test 'status repairs damage that stops the rotation of the CAs, and the rotation then resumes' {
  damage 'noise member/wal/*.wal 30 16'
  run -1 runbook 12-rotate-certificates --ca --yes
  follow_status
  runbook 12-rotate-certificates --yes
  is_healthy
}

@test "a member that runs with a copy of another member's data is replaced, and the original stays" {
  local id
  id=$(member_id "$PEER")
  damage 'systemctl stop etcd; rm -r member'
  on "$PEER" systemctl stop etcd
  on "$PEER" tar -C "/var/lib/etcd/$PEER.etcd" -czS member | on "$VICTIM" tar -C "/var/lib/etcd/$VICTIM.etcd" -xz
  on "$VICTIM" systemctl start etcd
  run -5 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output == *"$VICTIM has a copy of the data of $PEER"* ]]
  follow_status
  [ "$(member_id "$PEER")" = "$id" ]
}
