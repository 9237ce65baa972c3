#!/usr/bin/env bats
# After an accident, the good backup is kept, found and restored. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-choose --lbs 0
  # A scheduled backup would change what `latest` means in the middle of a test.
  sed -i 's/^    etcd:/    backup: { schedule: yearly }\n&/' "$INVENTORY"
  runbook all --yes
}

teardown_file() { lab_down; }

restore() { runbook 09-restore --confirm-cluster "$LAB" "$@"; }
keys() { ctl etcd1 get --prefix --keys-only / | grep -c .; }

# follow_advice: runs the last restore command in $output.
follow_advice() {
  local words
  read -ra words < <(grep -oE -- '--snapshot [^ ]+( --again)?' <<<"$output" | tail -n 1)
  restore "${words[@]}"
}

@test "a manual backup after an accident keeps the good backup, and the list shows both" {
  for key in 1 2 3; do ctl etcd1 put "/$key" yes; done
  runbook 08-backup --now
  ctl etcd1 del --prefix /
  runbook 08-backup --now
  rm -r "$ROOT/test/lab/backups/$LAB"
  [ "$(each sh -c 'cat /var/backups/etcd/*/*.json || :' | grep -c '"manual":true')" = 2 ]
  run -0 runbook 09-restore --snapshot list
  [[ $output == *' 0 keys, 0 revisions'*'+3 keys, -1 revision'* ]]
}

@test "latest refuses the backup of the accident, and a backup on a member is restored by its name" {
  run -5 restore --snapshot latest
  [[ $output == *'taken after keys were deleted'* ]]
  follow_advice
  [ "$(keys)" = 3 ]
}

@test "after a second accident the same restore is refused, and its advice brings the keys back" {
  snapshot=$(ls "$ROOT/test/lab/backups/$LAB"/*.db)
  unchanged 09-restore --snapshot "$snapshot" --confirm-cluster "$LAB"
  ctl etcd1 del --prefix /
  run -5 restore --snapshot "$snapshot"
  follow_advice
  [ "$(keys)" = 3 ]
}

@test "latest skips the newer backup of a partitioned member" {
  fault partition etcd3 --peers
  eventually 60 ctl etcd1 put /4 yes
  on etcd1 systemctl start etcd-backup
  on etcd3 systemctl start etcd-backup
  fault heal etcd3
  eventually 60 all_serve
  ctl etcd1 del --prefix /
  run -0 restore --snapshot latest
  [ "$(keys)" = 4 ]
  unchanged 09-restore --snapshot latest --confirm-cluster "$LAB"
}
