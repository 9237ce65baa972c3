# shellcheck shell=sh
# Changes files. After a kill, each function leaves the old or the new state, never a mix. Uploads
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

# Shown as: rename $1 to $2
switch_in() { # STAGED PATH: an atomic rename that survives a power cut
  sync "$1"
  mv -fT "$1" "$2"
  restorecon "$2" 2>/dev/null || : # SELinux chose the label for the staged name
  flush_name "$2"
}

# Shown as: create the directory $1 ($2 $3:$4)
make_directory() { # PATH MODE OWNER GROUP
  [ ! -L "$1" ] || die "$1 is a link, not a directory"
  # Missing parents must let the owner through. Rust's coreutils apply the umask to them.
  (umask 022 && install -d -m "$2" -o "$3" -g "$4" "$1")
  flush_name "$1"
}

# Prints the unmanaged files that only the mode of this directory protects. GROUP can pass through it already.
unprotected_files() { # DIRECTORY GROUP
  find "$1" -mindepth 1 ! \( -perm /o=rwx -o -perm /g=rwx ! -group root ! -group "$2" \) -prune -o \
    ! -type d ! -type l -print0 >"$SESSION/exposed" || return
  # A line break in a name would add a path to the list.
  tr '\n\0' '?\n' <"$SESSION/exposed" | while IFS= read -r path; do
    { [ -f "$path" ] && grep -qIF 'Managed by etcd-runbooks' "$path"; } || printf '%s\n' "$path"
  done
}

# Shown as: validate the next file with $*
checked_by() { # COMMAND...: the next put_file runs this on the new file first
  CHECK=$*
}

# Shown as: write $1 ($2 $3:$4)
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
    last_lines 8 <"$SESSION/out" >&2
    rm -f "$staged"
    die "$1 failed validation ($CHECK). The old file is unchanged"
  }
  CHECK=
  switch_in "$staged" "$1"
}

# Finds the markers again, because another program may have changed the file since it was read.
# Shown as: write the block "$2" in $1
put_block() { # PATH BEGIN END [UPLOAD]: replaces the lines from BEGIN to END, or appends the upload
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
    [ $# = 3 ] || cat "$SESSION/$4"
    tail -n "+${range#* }" "$old"
  } >"$staged"
  switch_in "$staged" "$1"
}

# Shown as: remove the block "$2" from $1
remove_block() { # PATH BEGIN END
  put_block "$@"
}

# Shown as: set $1 to $2 $3:$4
set_attributes() { # PATH MODE OWNER GROUP
  chown "$3:$4" "$1"
  chmod "$2" "$1"
}

# Shown as: link $1 to $2
put_link() { # PATH TARGET
  split "$1"
  staged=$place/.$name.new
  ln -sfT "$2" "$staged"
  mv -fT "$staged" "$1"
  sync "$place"
}

# Shown as: keep any existing $1 as $1.before
keep_before() { # PATH: keeps a copy as .before, and an older copy as .before.~1~
  [ -e "$1" ] || [ -L "$1" ] || return 0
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

# Shown as: remove $1
remove_file() { # PATH: only files these runbooks made; data directories are never removed
  rm -f "$1"
  flush_name "$1"
}

# For a file below a directory of another user. That user could redirect root's writes with a link.
# Shown as: write $2 ($3 $1:$4) as that user
put_file_as() { # USER PATH MODE GROUP PAYLOAD: the group is only a wish
  give_directory "$1" "${2%/*}"
  # shellcheck disable=SC2016 # expands in the inner shell
  runuser -u "$1" -- sh -ec 'staged=${1%/*}/.${1##*/}.new mode=$2 others=${2#"${2%?}"}
    umask 022; mkdir -p "${1%/*}"; rm -f "$staged"
    umask 077; cat >"$staged"
    chgrp "$3" "$staged" 2>/dev/null || mode=${2%??}$others$others
    chmod "$mode" "$staged" && sync "$staged" && mv -fT "$staged" "$1" && sync "${1%/*}"' - "$2" "$3" "$4" <"$SESSION/$5" >"$SESSION/out" 2>&1 ||
    { cat "$SESSION/out" >&2 && die "$1 cannot write $2"; }
}

# The user can already replace a directory in a directory that they own. After `cd`, no link can redirect the change.
enter_givable() { # USER DIRECTORY: only a directory of root that all users can read, and never through a link
  cd -P "$2" 2>/dev/null && [ "$PWD" = "$2" ] && [ "$(stat -c %U:%a .) $(stat -c %U ..)" = "root:755 $1" ]
}

give_directory() { # USER DIRECTORY
  (! enter_givable "$@" || chown "$1" .)
}

# Shown as: keep $2 as $2.before, as the user $1
keep_before_as() { # USER PATH
  give_directory "$1" "${2%/*}"
  # shellcheck disable=SC2016 # expands in the inner shell
  runuser -u "$1" -- sh -c 'cp -pT --backup=numbered "$1" "$1.before" && sync "$1.before"' - "$2" </dev/null
}
