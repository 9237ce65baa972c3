#!/usr/bin/env bats
# "Run a restore drill" in docs/restic.md. Production runs on etcd1, the drill on etcd2, and etcd3 is the new machine
# after the disaster. The host lb1 has the repositories. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash

setup_file() { new_lab; }

new_lab() {
  lab_up e2e-drill
  STORE=$(address lb1)
  export STORE LAB_INVENTORY=$INVENTORY SECRETS
  SECRETS=$(mktemp -d "$BATS_FILE_TMPDIR/XXXX")/secrets
  mkdir "$SECRETS"
  echo hunter2 >"$SECRETS/restic"
  echo hunter2-pki >"$SECRETS/pki"
  ssh-keygen -q -t ed25519 -N '' -f "$SECRETS/key"
  ssh-keyscan -t ed25519 "$STORE" >"$SECRETS/hosts"
  chmod 600 "$SECRETS"/*
  on lb1 sh -c 'useradd -m -p "*" store && mkdir ~store/.ssh && cat >~store/.ssh/authorized_keys' <"$SECRETS/key.pub"
}

teardown_file() { lab_down; }

# folder NAME MEMBER: the inventory in this folder is used from now on. A new folder gets only hosts.yaml and secrets/.
folder() {
  INVENTORY=$BATS_FILE_TMPDIR/$1/hosts.yaml
  mkdir "${INVENTORY%/*}" 2>/dev/null || return 0
  cp -a "$SECRETS" "${INVENTORY%/*}"
  sed "/loadBalancers:/,+1d; /^ *etcd[1-3]:/{/$2/!d}; s, keys/, $ROOT/test/lab/keys/," "$LAB_INVENTORY" >"$INVENTORY"
  cat >>"$INVENTORY" <<EOF
    access: { shop: /shop/ }
    backup:
      schedule: yearly
      elsewhere: { repository: "sftp:store@$STORE:etcd", passwordFile: secrets/restic, identityFile: secrets/key, \
knownHostsFile: secrets/hosts, pki: { repository: "sftp:store@$STORE:pki", passwordFile: secrets/pki } }
EOF
}
ctl() { on "$1" /opt/etcd/bin/etcdctls "${@:2}"; }
orders() { ctl "$1" get /shop/orders --print-value-only; }
save_orders() { ctl etcd1 put /shop/orders "$1" && on etcd1 systemctl start etcd-backup etcd-backup-copy; }
repositories() { on lb1 find /home/store -type f -printf '%p %s %T@\n' | sort; }

# step NUMBER: runs the command of this step as the page has it
step() {
  local words
  read -ra words < <(sed -n "/^## Run a restore drill/,/^###/{/^$1\. /,/^[0-9]\. /s,^ *zx runbooks/\(.*\)\.ts,\1,p}" "$ROOT/docs/restic.md")
  runbook "${words[@]}" "${@:2}"
}

@test 'a drill that follows the page restores the data, and changes neither production nor its repositories' {
  folder production etcd1
  runbook all --yes
  save_orders 1
  before=$(repositories && on etcd1 systemctl show etcd -p MainPID)

  folder drill etcd2
  run -0 step 3 --confirm-cluster "$LAB"
  [[ ! $output =~ Patroni|Restart|Hand\ out|all\.ts|08-backup ]]
  sed -i '/elsewhere:/d' "$INVENTORY"
  [ "$(orders etcd2)" = 1 ]
  step 6 --confirm-cluster "$LAB"
  [ "$(repositories && on etcd1 systemctl show etcd -p MainPID)" = "$before" ]
}

@test "after a drill that copied its backups, the first advice restores production's data" {
  folder careless-drill etcd2
  step 3 --confirm-cluster "$LAB"
  runbook all --yes
  fault kill etcd2
  save_orders 45

  folder production etcd1
  rm "${INVENTORY%/*}/pki/$LAB/.copied"
  run -0 runbook 08-backup
  [[ $output == *'Copy the CAs to restic'* ]]
  fault kill etcd1

  folder disaster etcd3
  run ! runbook status
  [[ $output == *"--snapshot $LAB-etcd1-"*"--snapshot $LAB-etcd2-"* ]]
  run -5 runbook 09-restore --snapshot latest --set-up --confirm-cluster "$LAB"
  on etcd3 test ! -e /opt/etcd
  bash -ec "$(printed '.*09-restore.ts .*--snapshot' | head -n 1) --confirm-cluster $LAB" </dev/null
  runbook all --yes
  [ "$(orders etcd3)" = 45 ]
}

@test 'a staging copy with the same member name does not become the latest backup' {
  as_m1() { folder "$@" && sed -i "s/^\( *\)$2:/\1m1:/" "$INVENTORY"; }
  new_lab
  as_m1 original etcd1
  runbook all --yes
  save_orders 5
  as_m1 staging etcd2
  step 3 --confirm-cluster "$LAB"
  runbook all --yes
  ctl etcd2 put /shop/orders staging
  on etcd2 systemctl start etcd-backup etcd-backup-copy
  folder original
  run -0 runbook 09-restore --snapshot list
  [[ $output == *'latest is'* ]]
  fault kill etcd1

  as_m1 replacement etcd3
  run -5 runbook 09-restore --snapshot latest --set-up --confirm-cluster "$LAB"
  INVENTORY=$LAB_INVENTORY
  [[ $output == *"on m1 at $(address etcd1),"*"on m1 at $(address etcd2),"* ]]
  bash -ec "$(printed '.*09-restore.ts .*--snapshot' | head -n 1) --confirm-cluster $LAB" </dev/null
  as_m1 replacement etcd3
  runbook 06-tls
  [ "$(orders etcd3)" = 5 ]
}
