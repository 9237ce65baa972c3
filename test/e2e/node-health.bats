#!/usr/bin/env bats
# What the runs read from the real units of a client, and which account gets its key. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/plain-client.bash
load clients/shop.bash

setup_file() {
  lab_up e2e-node-health --members 3 --lbs 2
  start_shop
  without_owner
  runbook 13-client-access --yes
}
teardown_file() { lab_down; }

teardown() {
  remove_hooks
  with_unit ''
}

without_owner() { client "s/ owner: shop,//; ${1-}"; }

# with_unit LINES: restarts the client on lb1 with these further settings
with_unit() {
  printf '[Service]\n%b\n' "$1" | on lb1 tee /etc/systemd/system/shop.service.d/test.conf >/dev/null
  on lb1 sh -c 'systemctl daemon-reload; systemctl reset-failed shop; systemctl restart --no-block shop'
  eventually 30 is ActiveState='(active|activating|failed)'
}
is() { on lb1 systemctl show shop | grep -qxE "$1"; }
key() { on lb1 stat -c '%U %a' $FILES/shop.key; }

# reads PATTERN: what status reads on lb1. The other nodes work
reads() {
  run -0 "$ROOT/bin/zx" "$ROOT/test/e2e/clients/read-nodes.ts" --hosts "$INVENTORY"
  [ "$(grep -c '^node .* works$' <<<"$output")" -ge 2 ]
  grep -qxE "node $(address lb1) $1" <<<"$output"
}

@test 'without owner, the key belongs to the user of the unit' {
  [ "$(key)" = 'shop 600' ]
  all_work
  reads works
}

@test 'a unit that has failed is a fault, unless it is disabled' {
  on lb1 systemctl kill --signal=KILL shop
  eventually 30 is ActiveState=failed
  reads 'broken.*shop.service has failed.*signal.*journalctl -u shop.service.*'
  on lb1 systemctl disable shop
  reads broken
  on lb1 systemctl enable shop
}

@test 'a stop is no fault, also if it leaves the unit as failed' {
  works lb1
  on lb1 systemctl stop shop
  is ActiveState=failed
  reads stopped
  with_unit 'KillSignal=CONT\nTimeoutStopSec=1'
  works lb1
  on lb1 systemctl stop shop
  is Result=timeout
  reads stopped
}

@test 'a start that fails after a stop is a fault' {
  on lb1 systemctl stop shop
  hook lb1 start false
  run ! on lb1 systemctl start shop
  reads 'broken.*shop.service has failed.*'
}

@test 'a slow start is no fault' {
  hook lb1 start 'while [ -s /etc/shop/start ]; do sleep 0.2; done'
  with_unit ''
  reads works
}

@test 'a unit that keeps crashing is a fault while it is up, until it stays up' {
  on lb1 touch /etc/shop/crashes
  with_unit "Restart=always\nExecStart=\nExecStart=/bin/sh -c 'test -e /etc/shop/crashes || exec shop; touch /run/shop/works; sleep 12; exit 1'"
  eventually 60 is NRestarts=1
  reads 'broken.*shop.service keeps crashing.*'
  on lb1 rm /etc/shop/crashes
  eventually 60 on lb1 test -d /run/shop/etcd
  reads works
}

@test 'a check gets three tries, and a hanging check fails only its node' {
  hook lb1 check 'echo >>/run/shop/tries; [ "$(wc -l </run/shop/tries)" -ge 3 ]'
  works lb1
  reads works
  hook lb1 check 'echo no answer yet; sleep 1000'
  reads 'broken.*its check fails.*no answer yet.*'
}

@test 'a client that cannot read its key gets it, and keeps it' {
  on lb1 chown root: $FILES/shop.key
  with_unit "Restart=always\nRestartSec=2\nExecStart=\nExecStart=/bin/sh -c 'test -r $FILES/shop.key && exec shop'"
  reads 'broken.*keeps crashing.*access.shop.owner.*'
  run -0 runbook 13-client-access --yes
  [ "$(key)" = 'shop 600' ]
  works lb1
  with_unit 'User=\nLogsDirectory=\nExecStart=\nExecStart=setpriv --reuid=shop --regid=shop --clear-groups shop\nRuntimeDirectoryMode=777'
  works lb1
  run -0 runbook 13-client-access --revoke shop --yes
  [ "$(key)" = 'shop 600' ]
  all_work
}

@test 'a key keeps an owner that has only a number' {
  with_unit User=
  works lb1
  on lb1 chown 4321:4321 $FILES/shop.key
  run -0 runbook 13-client-access --revoke shop --yes
  [ "$(on lb1 stat -c '%u %g %a' $FILES/shop.key)" = '4321 4321 600' ]
  on lb1 chown shop: $FILES/shop.key
}

@test 'no temporary password stays, also in a directory of the client' {
  on lb1 chown -R shop: $FILES
  with_password 's/ owner: shop,//'
  run -0 runbook 13-client-access --yes
  run -0 runbook 13-client-access --new-password shop --yes
  for node in "${NODES[@]}"; do [ -z "$(on "$node" find $FILES /var/lib/etcd-runbooks -name '*password.next*')" ]; done
  all_work
}

@test 'the removal of a leftover and a corrected mode restart nothing' {
  for node in lb1 lb2; do
    on "$node" sh -c "cd $FILES; for name in next next.before next.before.~1~; do cp -p password password.\$name; done; chmod -R o+rX ."
  done
  pids() { for node in lb1 lb2; do on "$node" systemctl show -p MainPID shop; done; }
  before=$(pids)
  run -0 runbook 13-client-access --yes
  run -0 runbook 13-client-access --dry-run
  [ "$(pids)" = "$before" ]
  [ "$(key)" = 'shop 600' ]
  for node in lb1 lb2; do [ -z "$(on "$node" find $FILES /var/lib/etcd-runbooks/kept -name '*password.next*' -o -name shop.key -perm /o+r)" ]; done
}

@test 'the 30 checks of one machine run at the same time' {
  local entries='' number
  for number in {1..30}; do
    entries+=", app$number: { write: [/app$number/], nodes: [$(address lb2)], directory: /etc/app$number, check: sh /root/meet $number }"
  done
  sed -i "/^    access:/s| }\$|$entries }|" "$INVENTORY"
  on lb2 touch /root/meet
  run -0 runbook 13-client-access --yes
  # The first check passes only if the last check starts.
  on lb2 tee /root/meet <<<'touch /run/met.$1; until [ "$(ls /run/met.* | wc -l)" = 30 ]; do sleep 0.5; done'
  reads works
  [ "$(grep -c "^node $(address lb2) works$" <<<"$output")" = 31 ]
}
