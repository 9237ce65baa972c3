# shellcheck shell=sh
# Changes files, users and units. After a kill, each function leaves the old or the new state, never a mix. Uploads
# are in $SESSION.

die() {
  printf '%s\n' "$*" >&2
  exit 1
}

split() { # PATH: into $place and $name, as dirname and basename would, without a process for each
  name=${1%/}
  place=${name%/*}
  name=${name##*/}
  [ "$place" ] || place=/
}

sha256_of() { # FILE: openssl uses the processor's instructions, and is five times as fast as sha256sum
  if ! sum=$(openssl dgst -sha256 -r "$1" 2>/dev/null); then sum=$(sha256sum <"$1"); fi
  printf '%s\n' "${sum%% *}"
}

flush_name() { # PATH: syncs its parent directory
  split "$1"
  sync "$place"
}

switch_in() { # STAGED PATH: an atomic rename that survives a power cut
  sync "$1"
  mv -fT "$1" "$2"
  flush_name "$2"
}

make_directory() { # PATH MODE OWNER GROUP
  # Missing parents must let the owner through. Rust's coreutils apply the umask to them.
  (umask 022 && install -d -m "$2" -o "$3" -g "$4" "$1")
  flush_name "$1"
}

checked_by() { # COMMAND...: the next put_file runs this on the new file first
  CHECK=$*
}

put_file() { # PATH MODE OWNER GROUP SHA256 PAYLOAD
  [ -d "${1%/*}" ] || make_directory "${1%/*}" 755 root root
  split "$1"
  staged=$place/.$name.new
  install -T -m "$2" -o "$3" -g "$4" "$SESSION/$6" "$staged" # never readable with another mode
  sha256sum --check --quiet - >&2 <<END || die "$1 has a wrong checksum after the upload"
$5  $staged
END
  # shellcheck disable=SC2086 # $CHECK is a list of words
  [ -z "${CHECK:-}" ] || $CHECK "$staged" >"$SESSION/out" 2>&1 || {
    tail -n 8 "$SESSION/out" >&2
    rm -f "$staged"
    die "$1 failed validation ($CHECK). The old file is unchanged"
  }
  CHECK=
  switch_in "$staged" "$1"
}

# Finds the markers again, because another program may have changed the file since it was read.
put_block() { # PATH BEGIN END UPLOAD: replaces the lines from BEGIN to END, or appends the upload
  split "$1"
  staged=$place/.$name.new old=$SESSION/old
  [ -e "$1" ] || install -T -m 644 /dev/null "$1"
  cp -pT "$1" "$staged"
  cat "$staged" >"$old"
  range=$(awk -v begin="$2" -v end="$3" '
    $0 == begin { first = NR }
    $0 == end && first { found = 1; exit }
    END { print (found ? first - 1 : NR), NR + 1 }' "$old")
  {
    head -n "${range% *}" "$old"
    # The last line may lack its newline.
    [ -z "$(head -n "${range% *}" "$old" | tail -c 1)" ] || echo
    cat "$SESSION/$4"
    tail -n "+${range#* }" "$old"
  } >"$staged"
  switch_in "$staged" "$1"
}

set_attributes() { # PATH MODE OWNER GROUP
  chown "$3:$4" "$1"
  chmod "$2" "$1"
}

put_link() { # PATH TARGET
  split "$1"
  staged=$place/.$name.new
  ln -sfT "$2" "$staged"
  mv -fT "$staged" "$1"
  sync "$place"
}

keep_before() { # PATH: keeps a copy as .before, and an older copy as .before.~1~
  if [ -d "$1" ] && [ ! -L "$1" ]; then
    mv -T --backup=numbered "$1" "$1.before" # nothing can be renamed over a directory
  else
    rm -f "$1.before.new" # cp of Rust's coreutils cannot replace a link to a directory
    cp -aT "$1" "$1.before.new"
    mv -T --backup=numbered "$1.before.new" "$1.before"
  fi
  [ -L "$1.before" ] || sync "$1.before"
  flush_name "$1"
}

make_group() { # NAME
  getent group "$1" >/dev/null || groupadd --system "$1"
  sync /etc
}

# Without the sync, a power cut could leave files with an ID that the recreated user does not get.
make_user() { # NAME HOME
  make_group "$1"
  getent passwd "$1" >/dev/null ||
    useradd --system --gid "$1" --home-dir "$2" --no-create-home --shell /usr/sbin/nologin --comment 'Managed by etcd-runbooks' "$1"
  sync /etc
}

set_hostname() { # NAME: without hostnamectl, which needs a message bus; systemd-hostnamed reads /etc/hostname when it is asked
  if command -v hostname >/dev/null; then hostname "$1"; else printf '%s\n' "$1" >/proc/sys/kernel/hostname; fi
}

reload_units() {
  systemctl daemon-reload
}

flush_links() { # systemctl does not sync its links
  set -- /etc/systemd/system/*.wants
  [ -d "$1" ] || shift
  sync /etc/systemd/system "$@"
}

enable_unit() { # UNIT: needs reload_units afterwards
  systemctl --quiet enable --no-reload "$1"
  flush_links
}

disable_unit() { # [--now] UNIT
  systemctl --quiet disable "$@" >&2
  flush_links
}

# Between two automatic restarts, `start` would wait for the next. `restart` starts immediately.
start_unit() { # UNIT: without waiting, since the first of several members is ready only when a majority is
  if [ "$(systemctl show -p SubState --value "$1")" = auto-restart ]; then
    restart_unit "$1"
  else
    systemctl reset-failed "$1" 2>/dev/null || :
    systemctl start --no-block "$1"
  fi
}

start_or_restart() { # UNIT FILE...: starts the unit, or restarts it if it is still starting with older files
  unit=$1
  shift
  # systemd recreates this link at every start. A restored file can have an old mtime, so its ctime counts.
  if [ "$(systemctl show -p ActiveState --value "$unit")" = activating ] &&
    [ "$(find "$@" -newercm "/run/systemd/units/invocation:$unit" 2>/dev/null)" ]; then
    restart_unit "$unit"
  else
    start_unit "$unit"
  fi
}

restart_unit() { # UNIT: only once for each unverified change, because a start can take minutes
  ! was_restarted "$1" || return 0
  systemctl reset-failed "$1" 2>/dev/null || :
  systemctl restart --no-block "$1"
  mark_restarted "$1"
}

remove_file() { # PATH: only files these runbooks made; data directories are never removed
  rm -f "$1"
  flush_name "$1"
}
