# shellcheck shell=sh

has_raft_snapshot() { # DATA_DIRECTORY FILE: prints the raft snapshots that are newer than FILE, and fails if there is none
  find "$1/member/snap" -name '*.snap' -newer "$2" | grep .
}
