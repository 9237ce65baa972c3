# shellcheck shell=sh

has_raft_snapshot() { # DATA_DIRECTORY FILE: prints the raft snapshots that are newer than FILE, and fails if there is none
  find "$1/member/snap" -name '*.snap' -newer "$2" | grep .
}

# `etcdutl check v2store` needs a stopped member. A raft snapshot holds the v2 store as JSON, with the keys under /1.
first_v2_key() { # DATA_DIRECTORY: fails only if the raft snapshots cannot be read
  snapshots=$(find "$1/member/snap" -name '*.snap') || return
  [ "$snapshots" ] || return 0
  keys=$(grep -ao '"Path":"/1/[^"]*' "$(printf '%s\n' "$snapshots" | sort | tail -n 1)") || [ $? = 1 ] || return
  printf '%s\n' "$keys" | sed -n '1s/^"Path":".1//p'
}
