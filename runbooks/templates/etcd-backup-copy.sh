#!/bin/sh
# Managed by etcd-runbooks. A change made here is undone by the next run.
CLUSTER={{cluster}}
MEMBER={{member}}
DIRECTORY={{directory}}
ENVIRONMENT=/etc/etcd/restic/environment
STATE=/var/lib/etcd-backup-copy
KEEP_HOURLY={{keepHourly}}
KEEP_DAILY={{keepDaily}}
PRUNE={{prune}}
OPEN_TIMEOUT={{openTimeout}}
STEP_TIMEOUT={{stepTimeout}}

# Copies this member's newest backup to a restic repository, reads it back, and removes old copies once a day.
# Usage: systemctl start etcd-backup-copy
#        etcd-backup-copy restic WORDS...    runs restic on the repository, as root
#
# A restic snapshot counts as a copy only if it has the tag `verified`.
set -eu
umask 077
export LC_ALL=C
# shellcheck disable=SC1090 # exports the credentials, and defines with_flags
. "$ENVIRONMENT"

die() { # FAULT [ADVICE]: first prints the last errors of restic, without a Go stack. A known cause replaces the advice
  sed -E '/^(goroutine [0-9]+ .*:$|runtime stack:|PC=0x)/,$d' "$ERRORS" |
    grep -Ev '^($|[[:space:]]+[^ ]+:[0-9]+$|(github\.com/|golang\.org/|main\.|runtime\.)[^ ]*$)' |
    grep -Ev '^(storage ID |the .unlock. command )' | tail -n 3 >&2
  case $(cat "$ERRORS") in
    *'already locked'*) advice="The repository is locked. If restic runs on no other machine, remove the lock:
$0 restic unlock --remove-all" ;;
    *'signed by unknown authority'*) advice='See "Trust a private CA" in docs/restic.md' ;;
    *'ciphertext verification failed'* | *'invalid data returned'* | *'not found in repository'* | *'not found in index'*)
      advice='Stored data is damaged. See "Repair a repository" in docs/restic.md' ;;
    *) advice=${2-} ;;
  esac
  printf 'etcd-backup-copy: %s\n' "$1${advice:+. $advice}" >&2
  exit 1
}

field() { # NAME: prints the text with this name from the JSON on stdin
  sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"
}

run_restic() { # SECONDS WORDS...
  limit=$1
  shift
  with_flags timeout --foreground -s INT -k 10 "$limit" restic "$@" 2>"$ERRORS" && {
    grep -E 'error (while unlocking|in cleanup handler)' "$ERRORS" >>"$TMPDIR/locks" || :
    return
  }
  case $? in 124 | 137) printf '%s\n' "restic $1 did not finish within $limit s" >>"$ERRORS" ;; esac
  return 1
}

# Succeeds if a lock blocked the last command, and removes a stale lock. restic renews its locks every 5 minutes.
# `unlock` waits until the lock is 30 minutes old, because it also removes live locks of machines with this host name.
handle_lock() {
  grep -q 'already locked' "$ERRORS" || return
  grep -Eq '\(([0-9]+h|[3-5][0-9]m[0-9]).* ago\)' "$ERRORS" || return 0
  # run_restic would replace the error that `die` explains.
  with_flags timeout --foreground -s INT -k 10 "$OPEN_TIMEOUT" restic unlock >&2 || :
}

when_unlocked() { # WORDS...: restic before 0.16 has no --retry-lock
  deadline=$(($(date +%s) + STEP_TIMEOUT))
  until run_restic "$STEP_TIMEOUT" "$@"; do
    handle_lock && [ "$(date +%s)" -lt "$deadline" ] || return
    # `unlock` keeps a lock with a time in the future, and no wait is long enough.
    ! grep -Eq '\(-[0-9]+h.* ago\)' "$ERRORS" || return
    echo 'waiting for a lock in the repository' >&2
    sleep 15
  done
}

# Sets $name, $manifest and $tags. A backup with a time in the future must not hide the later backups.
find_newest() {
  name=''
  for file in "$CLUSTER-$MEMBER"-????????T??????Z.json; do
    if [ -e "${file%json}db" ] && [ "$(date -r "$file" +%s)" -le "$(date +%s)" ]; then name=${file%.json}; fi
  done
  [ -n "$name" ] || die 'this member has no backup to copy. Check: journalctl -u etcd-backup'
  manifest=$(cat "$name.json")
  tags=cluster=$CLUSTER,id=$(printf '%s\n' "$manifest" | field clusterId)
}

upload() { # TAGS FLAG
  when_unlocked backup --json --host="$MEMBER" --tag="$tags,$1" "$2" "$name.db" "$name.json" >"$TMPDIR/summary"
}

# A full repository accepts no copy, so its old copies must go first.
upload_or_prune() { # TAGS FLAG
  upload "$@" && return
  if [ "$PRUNE" = true ] && ! grep -q 'already locked' "$ERRORS"; then
    echo 'the upload failed. Removing old copies, in case the repository is full' >&2
    remove_old_copies --max-repack-size=0 && upload "$@" && return
  fi
  die "cannot upload $name.db" 'If the repository is full, see "Free a full repository" in docs/restic.md'
}

copy() {
  run_restic "$OPEN_TIMEOUT" cat config --no-lock >/dev/null || die 'cannot open the repository'
  upload_or_prune unverified --force
  id=$(field snapshot_id <"$TMPDIR/summary")
  # The last 32 bytes of a snapshot are the checksum itself.
  sum=$(when_unlocked dump "$id" "/$name.db" | head -c -32 | sha256sum)
  [ "${sum%% *}" = "$(printf '%s\n' "$manifest" | field sha256)" ] ||
    die "$name.db could not be read back, so it does not count as copied"
  # This sends no data again. `restic tag` would need an exclusive lock, and the permission to delete.
  upload_or_prune "verified,manifest=$(printf '%s\n' "$manifest" | base64 -w 0)" --parent="$id"
  printf '%s\n' "$manifest" >"$TMPDIR/copied"
  mv "$TMPDIR/copied" "$STATE/copied"
  printf '%s\n' "copied $name.db, and read it back"
}

# Only this member's copies with the current cluster ID expire. So a new, empty cluster cannot replace the old copies.
forget() { # TAG FLAGS...
  tag=$1
  shift
  run_restic "$STEP_TIMEOUT" forget --quiet --host="$MEMBER" --tag="$tags,$tag" --group-by=host "$@"
}

# restic keeps the copies with the latest times. So each copy from the future needs an extra place.
remove_old_copies() { # FLAGS...: for restic prune
  forget unverified --keep-last=1 &&
    run_restic "$STEP_TIMEOUT" snapshots --json --no-lock --host="$MEMBER" --tag="$tags,verified" >"$TMPDIR/copies" || return
  extra=0 now=$(date +%s)
  for time in $(tr , '\n' <"$TMPDIR/copies" | field time | date -f - +%s); do extra=$((extra + (time > now))); done
  hourly=$((KEEP_HOURLY + extra))
  forget verified --keep-last="$hourly" --keep-hourly="$hourly" --keep-daily="$((KEEP_DAILY + extra))" &&
    run_restic "$STEP_TIMEOUT" prune --quiet "$@"
}

prune() {
  [ -e "$STATE/pruned" ] || touch "$STATE/pruned"
  days=$((($(date +%s) - $(date -r "$STATE/pruned" +%s)) / 86400))
  [ "$days" != 0 ] || return 0
  if remove_old_copies; then
    touch "$STATE/pruned"
  elif handle_lock && [ "$days" -lt 7 ]; then
    echo 'the repository is in use. Old copies are removed after a later backup'
  else
    die 'the copy is good, but old copies cannot be removed' 'An append-only repository needs backup.elsewhere.prune: false'
  fi
}

if [ $# != 0 ]; then
  with_flags "$@"
  exit
fi

# One core and little memory, because etcd needs the rest.
export TMPDIR="$STATE/tmp" GOMAXPROCS="${GOMAXPROCS-1}" GOGC="${GOGC-20}"
ERRORS=$TMPDIR/errors
rm -rf "$TMPDIR"
mkdir -p "$TMPDIR"
touch "$ERRORS" "$STATE/copied"
cd "$DIRECTORY"

# systemd does not start this service again for a backup that ends while it runs.
find_newest
until [ "$manifest" = "$(cat "$STATE/copied")" ]; do
  copy
  [ ! -s "$TMPDIR/locks" ] || ERRORS=$TMPDIR/locks \
    die 'the copy is good, but restic cannot remove its locks. The server must allow deletions in the directory locks/'
  [ "$PRUNE" = false ] || prune
  find_newest
done
