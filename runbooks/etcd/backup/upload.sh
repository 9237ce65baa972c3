# shellcheck shell=sh
# Receives a snapshot. It gets its name only when it is complete.

trailer_of() { # SNAPSHOT: prints the SHA-256 in its last 32 bytes
  tail -c 32 "$1" | od -An -vtx1 | tr -d ' \n'
}

# Shown as: prepare $1 for the snapshot
begin_copy() { # DIRECTORY SHA256
  (umask 077 && mkdir -p "$1")
  rm -f "$1/$2.part"
}

# The trailer shows that the copy is complete. etcdutl checks all other bytes against it, before any member stops.
# Shown as: receive the snapshot in $1, and check that it is complete
finish_copy() { # DIRECTORY SHA256
  [ "$(trailer_of "$1/$2.part")" = "$2" ] || die 'the copy of the snapshot is damaged'
  switch_in "$1/$2.part" "$1/$2.db"
}
