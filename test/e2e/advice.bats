#!/usr/bin/env bats
# Printed commands work as they are printed, in an operator's own directory. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/unmanaged.bash

OTHER='  other: { members: { solo: 192.0.2.1 } }'

setup_file() {
  lab_up e2e-advice --lbs 0
  lab checkpoint --name "$LAB"
  mkdir -p "$BATS_FILE_TMPDIR/infra/my lab"
  # The inventory names its keys by a relative path.
  ln -s "$ROOT/test/lab/keys" "$BATS_FILE_TMPDIR/infra/my lab/keys"
  { cat "$INVENTORY" && echo "$OTHER"; } >"$BATS_FILE_TMPDIR/infra/my lab/prod.yaml"
}

teardown_file() { lab_down; }

setup() {
  cd "$BATS_FILE_TMPDIR/infra"
  TARGET=(--hosts 'my lab/prod.yaml' --cluster "$LAB")
}

# narrow COMMAND…: runs in a terminal of 40 columns, and prints what stays on the screen.
narrow() {
  NO_COLOR=1 script -qec "stty cols 40 rows 100; ${*@Q}" /dev/null </dev/null |
    sed -E 's/\r$//; s/.*\x1b\[J//'
  return "${PIPESTATUS[0]}"
}

@test "a refusal names the path of bin/zx if zx is not on PATH, and the command works" {
  run -5 "$ROOT/bin/zx" runbooks/04-cluster.ts "${TARGET[@]}"
  follow "$ROOT/bin/zx runbooks/02-unit.ts"
  each test -f /etc/systemd/system/etcd.service
}

@test "the command of status starts a stopped member, also in a narrow terminal" {
  PATH=$ROOT/bin:$PATH
  zx runbooks/all.ts "${TARGET[@]}" --yes
  on etcd2 systemctl stop etcd
  run -1 narrow zx runbooks/status.ts "${TARGET[@]}"
  follow 'zx runbooks/04-cluster.ts'
  all_serve
}

@test "a command for a host runs there over ssh" {
  on etcd2 systemctl mask --runtime etcd-backup.timer
  on etcd2 sh -c 'mv /etc/systemd/system/etcd-backup.timer /root && systemctl daemon-reload'
  run -5 narrow "$ROOT/bin/zx" runbooks/00-preflight.ts "${TARGET[@]}"
  follow 'ssh .* systemctl unmask'
  "$ROOT/bin/zx" runbooks/00-preflight.ts "${TARGET[@]}"
}

@test "after npx, the commands start with npx" {
  cd "$ROOT"
  run -0 npx zx runbooks/02-unit.ts --hosts "$BATS_FILE_TMPDIR/infra/my lab/prod.yaml" --cluster "$LAB"
  follow 'npx zx runbooks/status.ts'
}

@test "a colleague without pki/ gets one labelled refusal for all hosts" {
  mv 'my lab/pki' 'my lab/pki.away'
  run -5 "$ROOT/bin/zx" runbooks/all.ts "${TARGET[@]}" --dry-run
  [ "$(grep -c 'already trusts a client CA' <<<"$output")" = 1 ]
  [[ $output == *'      host      etcd1, etcd2, etcd3'*'      next      update the inventory, and copy the directory'* ]]
}

@test "on new machines, the list of backups advises --set-up" {
  mv 'my lab/pki.away' 'my lab/pki'
  "$ROOT/bin/zx" runbooks/08-backup.ts "${TARGET[@]}" --now
  lab rollback --name "$LAB"
  run -0 "$ROOT/bin/zx" runbooks/09-restore.ts "${TARGET[@]}" --snapshot list
  printed '.*09-restore.ts .* --snapshot NAME --set-up$'
}

@test "after 17-adopt --from, the next command names the new cluster" {
  debian
  eventually 60 on etcd1 "${CTL[@]}" put /theirs precious
  use_lab_ssh
  printf 'clusters:\n%s\n' "$OTHER" >hosts.yaml
  run -0 zx runbooks/17-adopt.ts --from "$(address etcd1)" --yes
  run -10 follow 'zx runbooks/17-adopt.ts'
}
