# shellcheck shell=sh
# Keeps the old files of a service until its change is verified. They survive a power cut. While they exist, the next
# rolling restart includes this host.
KEPT=/var/lib/etcd-runbooks/kept

# Shown as: keep the old files of $1 for a rollback
keep_old() { # UNIT PATH...: copies from a killed run stay, because they are the version that worked
  kept=$KEPT/$1
  shift
  [ -e "$kept/.paths" ] || rm -rf "$kept"
  mkdir -p "$kept"
  rm -f "$kept/.restarted"
  for path; do
    shift
    ! grep -qsxF "$path" "$kept/.paths" || continue
    set -- "$@" "$path"
    [ -e "$path" ] || [ -L "$path" ] || continue
    mkdir -p "$kept${path%/*}"
    cp -aT "$path" "$kept$path"
  done
  # `sync -f` would flush the whole file system.
  find "$kept" ! -type l -exec sync {} +
  { [ $# = 0 ] || printf '%s\n' "$@"; } >>"$kept/.paths" # last, so that a partial copy is never rolled back
  sync "$kept/.paths" "$kept" "$KEPT"
}

# The user reads the file, and must find the text that the run has read. So root gives no other file away.
# Shown as: keep the old $3 for a rollback, as the user $2
keep_old_as() { # UNIT USER PATH SHA256|none: call it after keep_old
  kept=$KEPT/$1
  mkdir -p "$kept${3%/*}"
  if [ "$4" != none ]; then
    runuser -u "$2" -- head -c 1000000 "$3" </dev/null >"$SESSION/old" || die "$2 cannot read $3"
    [ "$(sha256_of "$SESSION/old")" = "$4" ] || die "$3 has changed since the run has read it"
  fi
  ! grep -qsF " $3 " "$kept/.shared" || return 0
  attributes=none
  if [ "$4" != none ]; then
    install -m 600 "$SESSION/old" "$kept$3"
    sync "$kept$3"
    attributes=$(stat -c '%a %g' "$3")
  fi
  printf '%s\n' "$2 $3 $attributes" >>"$kept/.shared"
  sync "$kept/.shared" "$kept"
}

# Shown as: keep more old files of $1 for a rollback
keep_also() { # UNIT PATH...: adds files to an unverified change, if there is one
  [ ! -e "$KEPT/$1/.paths" ] || keep_old "$@"
}

# Shown as: record the restart of $1
mark_restarted() { # UNIT
  [ ! -e "$KEPT/$1/.paths" ] || : >"$KEPT/$1/.restarted"
}

was_restarted() { # UNIT: whether it runs with the files of its unverified change, and has not failed
  [ -e "$KEPT/$1/.restarted" ] || return 1
  while IFS= read -r path; do
    [ -z "$(find "$path" -newercm "$KEPT/$1/.restarted" 2>/dev/null)" ] || return 1
  done <"$KEPT/$1/.paths"
  read_unit_state "$1"
  ! has_failed
}

# Shown as: roll back the files of $1
roll_back() { # UNIT
  [ -e "$KEPT/$1/.paths" ] || return 0
  rm -f "$KEPT/$1/.restarted"
  while IFS= read -r path; do
    if [ -e "$KEPT/$1$path" ] || [ -L "$KEPT/$1$path" ]; then
      staged=${path%/*}/.${path##*/}.old # a program can load each visible file of its directory
      cp -aT "$KEPT/$1$path" "$staged"
      [ -L "$staged" ] || sync "$staged"
      [ -L "$staged" ] || [ ! -d "$staged" ] || rm -rf "$path" # a directory cannot replace a link
      mv -fT "$staged" "$path"
    else
      rm -f "$path"
    fi
    [ ! -d "${path%/*}" ] || sync "${path%/*}"
  done <"$KEPT/$1/.paths"
  [ ! -e "$KEPT/$1/.shared" ] || while read -r user path mode group; do
    if [ "$mode" = none ]; then
      runuser -u "$user" -- rm -f "$path" </dev/null
    else
      cp "$KEPT/$1$path" "$SESSION/old"
      put_file_as "$user" "$path" "$mode" "$group" old
    fi
  done <"$KEPT/$1/.shared"
}

# Shown as: discard the old files of $1
forget_old() { # UNIT: renames first, so that a half-deleted set is never rolled back
  rm -rf "$KEPT/$1.gone"
  [ -d "$KEPT/$1" ] || return 0
  mv -T "$KEPT/$1" "$KEPT/$1.gone"
  sync "$KEPT"
  rm -rf "$KEPT/$1.gone"
}
