# shellcheck shell=sh
# The steps of a join.

# A `member add` that timed out may have been committed. Its URL then exists, but so does the URL of any other member.
is_new_learner() { # PEER_URL [ETCDCTL...]: prints the entry with this URL
  peer_url=$1
  shift
  [ $# != 0 ] || set -- etcdctl
  entry=$("$@" member list | grep -F ", $peer_url, ") || return
  printf '%s\n' "$entry"
  case $entry in *', unstarted, '*', true') ;; *) return 1 ;; esac
}

# A follower forwards a promotion without the user, which fails when authentication is on.
at_leader() { # URL,URL... etcdctl ARGUMENTS...
  voters=$1 client=$2
  shift 2
  for voter in $(printf '%s\n' "$voters" | tr , ' '); do
    etcdctl_at "$voter" endpoint status -w json | grep -q '"member_id":\([0-9]*\),.*"leader":\1,' || continue
    "$client" --endpoints="$voter" "$@"
    return
  done
  printf '%s\n' "no leader answers at $voters"
  return 1
}

# etcd truncates its raft log only after a raft snapshot. A single file is mostly preallocated, so it does not count.
untruncated_log_size() { # DATA WAL: prints the bytes of a log that still starts with the first write of the cluster
  ! ls "$1"/member/snap/*.snap >/dev/null 2>&1 || return 0
  set -- "$2"/*.wal
  [ $# = 1 ] || du -cb "$@" | tail -n 1 | cut -f 1
}

# Other runs compare only the sizes and times in the manifest.
damaged_binaries() { # DIRECTORY: prints their names. A binary that cannot be read is damaged too
  [ -f "$1/.manifest" ] || return 0
  while read -r program _ _ sum; do
    { [ -x "$1/$program" ] && [ "$(sha256sum <"$1/$program" 2>/dev/null)" = "$sum  -" ]; } || printf '%s\n' "$program"
  done <"$1/.manifest"
}
