#!/usr/bin/env bats
# Runs the numbered runbooks in their order on empty hosts, by following each `Next:` line.
# The hosts have a sudo user, another ssh port, and other host names than the inventory.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load network/open-ports.bash

setup_file() {
  lab_up e2e-step-by-step --user alice --port 2222 --hostnames other
}

teardown_file() {
  lab_down
}

@test '01 to 08 without options never open a plaintext port, and end in the cluster of all.ts' {
  start_watch
  book=01-install books=''
  while [ "$book" != status ]; do
    run -0 runbook "$book"
    [ "$book" != 04-cluster ] || [[ $output == *'no certificates yet, so 05-pki runs first'*'Back up '*'Start etcd'*'until 06-tls'* ]]
    books="$books ${book%%-*}"
    book=$(sed -n 's,^Next: .*zx .*runbooks/\([a-z0-9-]*\)\.ts.*,\1,p' <<<"$output")
  done
  stop_watch
  [ "$books" = ' 01 02 03 04 05 06 07 08' ]
  run ! answered_in_plain
  load_balancer_has_no_access
  unchanged all
  runbook status
}

@test 'the example runbook of docs/own-runbook.md works as it is written' {
  copy=$BATS_TEST_TMPDIR/clone
  mkdir "$copy"
  cp -r "$ROOT"/{bin,lib,runbooks,package.json} "$copy"
  ln -s "$ROOT/node_modules" "$copy"
  example() { sed -n "1,/^## Install a file/d;/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`\`\`\$/q;/^\`\`\`/!p;}" "$ROOT/docs/own-runbook.md"; }
  example ini >"$copy/runbooks/templates/journald.conf"
  example ts >"$copy/runbooks/20-journal.ts"
  ROOT=$copy run -0 runbook 20-journal --size 2G
  [[ $output == *'Restart journald'* ]]
  each grep -x SystemMaxUse=2G /etc/systemd/journald.conf.d/etcd.conf
  ROOT=$copy unchanged 20-journal --size 2G
}

@test 'the drop-in of docs/own-runbook.md restarts each member, and is rolled back if etcd fails' {
  sed -n "/^import { etcdService/,/^})/{s|'./etcd|'$ROOT/runbooks/etcd|;p;}" "$ROOT/docs/own-runbook.md" >"$BATS_TEST_TMPDIR/gogc.ts"
  gogc() { "$ROOT/bin/zx" "$BATS_TEST_TMPDIR/gogc.ts" --hosts "$INVENTORY" --yes; }
  gogc
  sed -i s/GOGC=80/GOMEMLIMIT=none/ "$BATS_TEST_TMPDIR/gogc.ts"
  run -1 gogc
  [[ $output == *gogc.ts:*'is rolled back and healthy'* && $output != *restart.ts* ]]
  # shellcheck disable=SC2016 # expands on the host
  for member in $MEMBERS; do
    as_root "$member" sh -c 'grep -qz GOGC=80 "/proc/$(systemctl show -p MainPID --value etcd)/environ"'
  done
}
