#!/usr/bin/env bats
# Keys come back from a backup, and restores and upgrades are rehearsed. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-keys --lbs 0 --etcd "${ETCD_RUNBOOKS_ETCD:-3.4.23}"
  runbook all --yes
  each systemctl disable --now etcd-backup.timer

  for group in $(seq 17); do seq -f "put /billing/many/$group/%g s3cret" 128 | transaction; done
  transaction <<'END'
put "/billing/\x00\xff \"(\n\t\\" "\x00\xfe'\"\\x41\r\n%s é"
put /billing/empty ""
put -- /billing/flag "--lease=1"
put /billing0 outside
END
  head -c 1572000 /dev/urandom | ctl etcd1 put /billing/large
  content >"$BATS_FILE_TMPDIR/content"
  ctl etcd1 put /billing/lock s3cret --lease "$(ctl etcd1 lease grant 3600 | cut -d ' ' -f 2)"
  on etcd2 systemctl start etcd-backup
}

teardown_file() { lab_down; }

transaction() { printf '\n%s\n\n\n' "$(cat)" | ctl etcd1 txn >/dev/null; }
content() { ctl etcd1 get --prefix /billing/ | sha256sum; }
value() { ctl etcd1 get --print-value-only "$1"; }
no_scratch() { each sh -c '! ls -d /var/lib/etcd/*.scratch && ! systemctl is-active etcd-scratch etcd-scratch-cleanup'; }

# until_question PREFIX: starts a restore on a terminal. Descriptor 7 types the answer.
until_question() {
  EVENTS=$BATS_TEST_TMPDIR/screen
  mkfifo "$BATS_TEST_TMPDIR/keyboard"
  exec 7<>"$BATS_TEST_TMPDIR/keyboard"
  script -qfec "echo \$\$ >$BATS_TEST_TMPDIR/pid; exec $ROOT/bin/zx $ROOT/runbooks/09-restore.ts --hosts $INVENTORY --keys $1" \
    /dev/null <&7 >"$EVENTS" 3>&- &
  RUN=$!
  eventually 90 happened 'y/N'
}

@test "G6: a dry run shows the deleted, changed, new and leased keys, but no value" {
  ctl etcd1 del --prefix /billing
  ctl etcd1 put /billing/flag changed
  ctl etcd1 put /billing/new kept
  before=$(content)
  run -10 runbook 09-restore --keys /billing/ --dry-run --verbose
  [[ $output == *'2179 deleted, 1 changed, 1 new, 1 leased, 0 unchanged'* && $output != *s3cret* ]]
  [ "$(content)" = "$before" ]
  no_scratch
}

@test "G6: deleted keys come back byte for byte, other keys stay, and no member restarts" {
  before=$(pids)
  run -0 runbook 09-restore --keys /billing/ --confirm-cluster "$LAB" --json
  [[ $output != *s3cret* ]]
  unchanged 09-restore --keys /billing/
  [ "$(value /billing/new)" = kept ]
  [ -z "$(value /billing0)" ]
  ctl etcd1 del /billing/new
  [ "$(content)" = "$(cat "$BATS_FILE_TMPDIR/content")" ]
  [ "$(pids)" = "$before" ]
  no_scratch
}

@test "G6: a write during the question is kept, and the other keys are restored" {
  ctl etcd1 del --prefix /billing/many/1/12
  until_question /billing/many/1/
  ctl etcd1 put /billing/many/1/125 meanwhile
  echo y >&7
  ended 1
  happened '9 of 10 keys'
  [ "$(value /billing/many/1/125) $(value /billing/many/1/126)" = 'meanwhile s3cret' ]
}

@test "G6: the scratch etcd is isolated, and a killed run leaves nothing" {
  ctl etcd1 del --prefix /billing/many/2/
  until_question /billing/many/2/
  pid=$(on etcd2 systemctl show -p MainPID --value etcd-scratch)
  run -2 on etcd2 nsenter --net --target "$pid" ip route get "$(address etcd1)"
  run -0 on etcd2 ss -Hlntp
  [[ $output != *"pid=$pid,"* ]]
  kill -KILL "$(cat "$BATS_TEST_TMPDIR/pid")"
  eventually 30 no_scratch
}

@test "G6: a backup from after the deletion leads to the history, or else to the earlier backup, also on a stopped member" {
  runbook 08-backup --now
  run -1 runbook 09-restore --keys /billing/many/2/
  [[ $output == *'the keys did not exist'*'--revision list'* ]]
  ctl etcd1 compact "$(ctl etcd1 put /compacted yes -w fields | sed -n 's/^"Revision" : //p')"
  ctl etcd1 del /compacted
  run -1 runbook 09-restore --keys /billing/many/2/
  [[ $output == *'the keys did not exist'* ]]
  read -ra words < <(grep -oE -- '--keys [^ ]+ --snapshot [^ ]+' <<<"$output")
  on etcd2 systemctl stop etcd
  runbook 09-restore "${words[@]}" --yes
  on etcd2 systemctl start etcd
  [ "$(value /billing/many/2/7)" = s3cret ]
}

@test "a restore is rehearsed, and no member restarts" {
  eventually 60 all_serve
  before=$(pids && content)
  run -0 runbook 09-restore --rehearse --snapshot "$ROOT/test/lab/backups/$LAB"/*.db
  [[ $output == *'passed: etcd served 2052 keys'* ]]
  [ "$(pids && content)" = "$before" ]
  no_scratch
}

@test "an upgrade is rehearsed, and no member restarts" {
  [[ $(running) == *' 3.4.'* ]] || skip 'the test upgrades from etcd 3.4'
  before=$(pids && content)
  wanted 3.5.16
  run -0 runbook 10-upgrade --rehearse
  [[ $output == *'passed: etcd 3.5.16 served 2052 keys'* ]]
  [ "$(pids && content)" = "$before" ]
  no_scratch
}

@test "G6: a damaged backup is named, and changes nothing" {
  each sh -c 'find /var/backups/etcd -name "*.db" -exec dd if=/dev/urandom of={} bs=8 seek=999 count=1 conv=notrunc \;'
  before=$(content)
  run -1 runbook 09-restore --keys /billing/ --yes
  [[ $output == *'.db is damaged'* ]]
  [ "$(content)" = "$before" ]
  eventually 30 no_scratch
}
