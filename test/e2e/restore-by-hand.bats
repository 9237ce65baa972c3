#!/usr/bin/env bats
# Runs the commands of “By hand” in docs/restore-rare.md. The tests build on one another, so each test is a further use.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-restore-by-hand --lbs 0
  # A scheduled backup would change what `latest` means in the middle of a test.
  sed -i 's,^    etcd:,    backup: { schedule: yearly }\n&\n      walBase: /var/lib/etcd-wal,' "$INVENTORY"
  runbook all --yes
}
teardown_file() { lab_down; }

# Each test has a new backup, and a key that only the old data has.
setup() {
  runbook 08-backup --now
  ctl etcd1 put /old "$BATS_TEST_NUMBER"
}

restore() { runbook 09-restore --confirm-cluster "$LAB" "$@"; }
step() { page_commands docs/restore-rare.md 'By hand' "$1"; }

# Fails after the old data is renamed, and before a member has started.
failed_restore() {
  each sh -c 'mkdir -p /run/systemd/system/etcd.service.d && echo "$0" >/run/systemd/system/etcd.service.d/fail.conf && systemctl daemon-reload' \
    $'[Service]\nExecStartPre=/bin/false'
  run -1 restore --snapshot latest
  each sh -c 'rm -r /run/systemd/system/etcd.service.d && systemctl stop etcd && systemctl daemon-reload'
}

undo_on() { # MEMBER…
  local member time
  for member; do
    time=$(on "$member" sh -c "$(step 1)" | cut -d '"' -f 4 | sort | tail -n 1)
    on "$member" sh -c "$(step 2 | sed "1 { s,wal=,&/var/lib/etcd-wal/etcd1.wal/wal,; s/etcd1/$member/g; s/demo/$LAB/; s/time=.*/time=$time/ }")"
  done
}

start_again() { # FLAG…
  local flags=("$@")
  npx() { runbook "$(basename "$2" .ts)" "${@:3}" --yes "${flags[@]}"; }
  eval "$(step 3)"
}

has_old_data() {
  local member
  for member in $MEMBERS; do [ "$(ctl "$member" get --print-value-only /old)" = "$BATS_TEST_NUMBER" ]; done
  each systemctl is-enabled etcd
  each systemctl is-active etcd-backup.timer
  run -0 runbook status
  run -0 runbook all --dry-run
}

@test 'after a finished restore, the old data comes back, and latest means its newest backup' {
  restore --snapshot latest
  runbook 08-backup --now
  undo_on etcd1 etcd2 etcd3
  run -1 undo_on etcd1
  start_again
  has_old_data

  ctl etcd1 put /newest yes
  newest=$(runbook 08-backup --now | grep -om 1 "$LAB-etcd.*\.db")
  run -10 runbook 09-restore --snapshot latest --dry-run
  [[ $output == *"$newest"* ]]
  each systemctl stop etcd
  run -10 runbook 09-restore --snapshot latest --dry-run
  [[ $output == *"$newest"* ]]
  runbook 04-cluster --yes
}

@test 'the old data comes back on a member between the two renames, and on a member before them' {
  failed_restore
  for member in etcd1 etcd2; do
    on $member sh -ec "cd /var/lib/etcd && sed -i s/exchanged/stopping/ $member.etcd.restoring && mv $member.etcd $member.etcd.restore/data"
  done
  on etcd2 sh -ec 'cd /var/lib/etcd && mv etcd2.etcd.before-* etcd2.etcd && cd ../etcd-wal/etcd2.wal && mv wal wal.restore && mv wal.before-* wal'
  undo_on etcd1 etcd2 etcd3
  start_again
  has_old_data
}

@test 'a member that had an empty disk does not keep the restored data, and joins again' {
  on etcd3 sh -c 'systemctl stop etcd && rm -r /var/lib/etcd/* /var/lib/etcd-wal/*'
  runbook 03-datadir
  restore --snapshot latest
  undo_on etcd1 etcd2 etcd3
  start_again --limit etcd1,etcd2
  run -1 runbook status
  [[ $output == *11-members.ts* ]]
  runbook 11-members --yes
  has_old_data
}

@test 'a machine that comes back cannot resume the restore, and gets its old data back' {
  failed_restore
  fault kill etcd3
  undo_on etcd1 etcd2
  start_again --limit etcd1,etcd2
  fault start etcd3
  eventually 30 on etcd3 true
  run -5 restore
  [[ $output == *'“By hand”, on etcd3'* ]]
  undo_on etcd3
  start_again
  has_old_data
}
