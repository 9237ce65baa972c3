#!/usr/bin/env bats
# Runs the commands of docs/bigger-disk.md while a client writes. The disks are loop devices. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-bigger-disk --lbs 0
  setting 'walBase: /var/lib/etcd-wal'
  runbook all --yes
}

teardown() { setting 'walBase: /var/lib/etcd-wal'; }

teardown_file() {
  lab_down
  for image in "$BATS_FILE_TMPDIR"/*.img; do losetup -nO NAME -j "$image" | xargs -r losetup -d; done
}

new_disk() { # HOST: prints the device
  local image=$BATS_FILE_TMPDIR/$SRANDOM.img device
  truncate -s 2G "$image" && mkfs.ext4 -q "$image" && device=$(losetup -f --show "$image") &&
    on "$1" mknod "$device" b "$(stat -c %Hr "$device")" "$(stat -c %Lr "$device")" && echo "$device"
}

# shellcheck disable=SC2016 # Markdown
commands_of() { sed -n "/^## $1\. /,/^## /p" "$ROOT/docs/bigger-disk.md" | sed -n '/^```sh/,/^```$/{/^```/!p}'; }

follow_steps() { # HOST DISK BASE STEP…
  local step words
  for step in "${@:4}"; do
    on "$1" env "DISK=$2" "BASE=$3" sh -c "$(commands_of "$step" | grep -v -e ^npx -e ^DISK=)"
    while read -ra words; do
      eventually 60 "$ROOT/bin/zx" "$ROOT/${words[2]}" "${words[@]:3}" --hosts "$INVENTORY" </dev/null
    done < <(commands_of "$step" | grep ^npx)
  done
}

moves() { # HOST BASE: every write that etcd3 acknowledged meanwhile is on the moved member
  local disk prefix=/$SRANDOM/
  disk=$(new_disk "$1")
  # shellcheck disable=SC2016 # expands on the host
  on etcd3 systemd-run -q --unit writer sh -c \
    'for n in $(seq 9999); do /opt/etcd/bin/etcdctls put $0$n x >&2 && echo $0$n; sleep 0.3; done >/root/written' "$prefix"
  follow_steps "$1" "$disk" "$2" 1 2 3 4 5 6
  on etcd3 systemctl stop writer
  on etcd3 test -s /root/written
  [ -z "$(comm -23 <(on etcd3 cat /root/written | sort) <(ctl "$1" get "$prefix" --prefix --keys-only | sort))" ]

  # A container does not mount devices at boot.
  on "$1" sh -ec "systemctl stop etcd; umount $2; mount -a; timeout 60 systemctl start etcd; test ! -e $2.old"
  [ "$(on "$1" findmnt -no SOURCE "$2")" = "$disk" ]
  eventually 30 all_serve
  unchanged all
}

@test 'a new dataBase or walBase leads to the guide' {
  for lines in 'walBase: /srv/wal' 'dataBase: /var/lib/etcd' 'walBase: /var/lib/etcd-wal\n      dataBase: /srv/etcd'; do
    setting "$lines"
    for book in all status; do
      run ! runbook "$book"
      echo "$output"
      [[ $output == *docs/bigger-disk.md* && $output != *11-members* ]]
    done
  done
}

@test 'the data moves from the root file system to its own disk' { moves etcd1 /var/lib/etcd; }

@test 'the data moves from its own disk to another disk' { moves etcd1 /var/lib/etcd; }

@test 'the write-ahead log moves to its own disk' { moves etcd1 /var/lib/etcd-wal; }

@test 'after a reboot in the middle, etcd waits for its data, and the move continues' {
  follow_steps etcd2 "$(new_disk etcd2)" /var/lib/etcd 2 3
  fault restart etcd2
  eventually 30 on etcd2 sh -c 'systemctl show etcd -p NRestarts | grep -v =0'
  on etcd2 test ! -e /var/lib/etcd/etcd2.etcd
  follow_steps etcd2 "$(new_disk etcd2)" /var/lib/etcd 2 4 5 6
  all_serve
}
