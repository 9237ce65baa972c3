#!/bin/sh
# Managed by etcd-runbooks. A change made here is undone by the next run.
# {% # Each value is quoted for the shell. Such as demo, etcd1, 10.0.0.11 and /var/backups/etcd/demo. %}
CLUSTER={{cluster}}
MEMBER={{member}}
ADDRESS={{address}}
DIRECTORY={{directory}}
# {% # 127.0.0.1:2379, without a scheme, and 2381. %}
ENDPOINT={{endpoint}}
METRICS_PORT={{metricsPort}}
CA=/etc/etcd/ssl/client-ca.crt
CERTIFICATE=/etc/etcd/ssl/client/tls.crt
KEY=/etc/etcd/ssl/client/tls.key
SETTINGS='/etc/etcd/etcd.yaml /etc/default/etcd /etc/systemd/system/etcd.service'
# {% # Such as /opt/etcd/3.7.5/etcdctl and /opt/etcd/3.7.5/etcdutl. etcd 3.4 restores with etcdctl. %}
ETCDCTL={{etcdctl}}
RESTORER={{restorer}}
# {% # The defaults are 24 and 7. %}
KEEP_HOURLY={{keepHourly}}
KEEP_DAILY={{keepDaily}}
# {% # A backup needs free space: this multiple of the database's size, plus the spare bytes. %}
# {% # They are 4 and 256000000 if etcd uses the same disk, and otherwise 2 and 128000000. %}
ROOM_DATABASES={{room.databases}}
ROOM_SPARE={{room.spare}}
# {% # The defaults are '' (no command) and 1800 (seconds). %}
COPY={{copy}}
STEP_TIMEOUT={{stepTimeout}}

# Saves a snapshot of this host's member, test-restores it, and prunes old snapshots.
# Usage: etcd-backup    as root
#
# A snapshot is a backup only if its manifest is next to it. The manifest is written last and removed first. All other
# work happens in .working. So after a kill, each backup is either complete or removed by the next run.
#
# Runbooks create the marker file .manual to request a backup that is kept separately from scheduled backups.
#
# Exit codes: 0 saved and verified; 1 unexpected error; 2 bad usage, or not set up; 3 the member sent no snapshot;
# 4 too little free space; 5 the snapshot failed its test; 6 saved and verified, but backup.copy failed;
# 7 a step timed out; 75 another backup is running
set -eu
umask 077
LC_ALL=C
export LC_ALL

log() {
  printf 'etcd-backup: %s\n' "$*" >&2
}

die() { # CODE WORDS...
  code=$1
  shift
  log "$@"
  exit "$code"
}

print_error() { # the last lines of the failed program, without its JSON log and the stack of a crash
  sed -E '/^(goroutine [0-9]+ .*:$|runtime stack:|PC=0x)/,$d; /^([{]"level"|$)/d' "$WORK/output" | tail -n 3 >&2 || :
}

field() { # NAME JSON: prints the first scalar with this name, if there is one
  value=${2#*\""$1"\":}
  [ "$value" != "$2" ] || return 0
  value=${value%%[,\}]*}
  value=${value#\"}
  printf '%s\n' "${value%\"}"
}

# etcdctl must not read the caller's ETCDCTL_* variables, and its own timeouts do not cover every operation.
with_timeout() { # COMMAND...
  env -i PATH="$PATH" timeout -k 5 "$STEP_TIMEOUT" "$@" && return
  # The signal also ends the program from a subshell. So no caller reports a slow snapshot as corrupt.
  [ $? != 124 ] || kill -ALRM $$
  return 1
}

# {% # The next line is not a comment: it inserts the functions of that file, which this program needs. %}
# {% include '../etcd/backup/steady-sync.sh' %}

timed_out() { # CODE WHAT
  die "$1" "$2 did not finish within $STEP_TIMEOUT s. Raise etcd.dataTimeoutSeconds in the inventory, then run 08-backup"
}

local_etcdctl() { # SECONDS WORDS...
  limit=$1
  shift
  [ "$scheme" = http ] || set -- --cacert="$CA" --cert="$CERTIFICATE" --key="$KEY" "$@"
  with_timeout "$ETCDCTL" --endpoints="$scheme://$ENDPOINT" --dial-timeout=3s --command-timeout="${limit}s" "$@"
}

# While etcd is stopped, any local user can answer on its port. Only TLS detects that, so http needs a reason.
can_use() { # SCHEME
  # shellcheck disable=SC2086 # a list of paths
  case $1 in
    https) [ -r "$KEY" ] ;;
    *) grep -ls 'Managed by etcd-runbooks' $SETTINGS | xargs -r grep -hi '^[^#]*listen.client.urls' | grep -q http:// ;;
  esac
}

# A member with certificates still uses http until its migration to TLS.
detect_scheme() {
  for scheme in https http; do
    can_use "$scheme" || continue
    status=$(local_etcdctl 5 endpoint status -w json 2>>"$WORK/output") || continue
    [ -z "$(field dbSize "$status")" ] || return 0
  done
  print_error
  die 3 "the member on this host does not answer at $ENDPOINT, so nothing was saved. Check: systemctl status etcd"
}

# Writes lines of IS_FUTURE TIME NAME to $WORK/all, the newest first. Files with other names are ignored.
# Backups from the future are counted separately, because the clock may have been wrong then, or may be wrong now.
list_backups() {
  d='[0-9]' now=$(date -u +%Y%m%d%H%M%S)
  timestamp="$d$d$d$d$d$d$d${d}T$d$d$d$d$d${d}Z"
  # A kill can leave a snapshot without a manifest, or the reverse. Remove only this member's leftovers.
  # shellcheck disable=SC2231 # a pattern
  for file in "$CLUSTER-$MEMBER-"$timestamp.db "$CLUSTER-$MEMBER-"$timestamp.json; do
    base=${file%.*}
    if [ ! -e "$base.json" ] || [ ! -e "$base.db" ]; then rm -f "$file"; fi
  done
  # shellcheck disable=SC2231
  for file in "$CLUSTER"-*-$timestamp.json; do
    [ -e "${file%.json}.db" ] || continue
    base=${file%.json}
    stamp=${base##*-} seconds=${base##*T}
    printf '%s %s %s\n' "$((${stamp%T*}${seconds%Z} > now))" "$stamp" "$base"
  done | sort -r >"$WORK/all"
}

older_backups() { # MANUAL: 1 or 0. Prints all backups of that kind but the newest, the oldest first
  group=''
  while read -r is_future _ base; do
    [ "$(grep -c '"manual":true' "$base.json")" = "$1" ] || continue
    if [ "$is_future" = "$group" ]; then printf '%s\n' "$base"; else group=$is_future; fi
  done <"$WORK/all" | tac
}

# Removes older backups until there is room for a new backup, and for etcd if it uses the same disk.
# Scheduled backups go before manual backups. If the room cannot be reached, nothing is removed.
make_room() {
  list_backups
  needed=$((ROOM_DATABASES * $(field dbSize "$status") + ROOM_SPARE))
  available=$(($(df --output=avail -B1 . | tail -n 1)))
  [ "$available" -lt "$needed" ] || return 0
  { older_backups 0 && older_backups 1; } >"$WORK/removable"
  set --
  while [ "$available" -lt "$needed" ] && read -r base; do
    # A file with a second hard link frees no space.
    [ "$(stat -c %h "$base.db")" = 1 ] || continue
    available=$((available + $(stat -c %s "$base.db")))
    set -- "$@" "$base"
  done <"$WORK/removable"
  [ "$available" -ge "$needed" ] ||
    die 4 "$DIRECTORY has $((available / 1000000)) MB for this backup, but needs $((needed / 1000000)) MB. Nothing was saved or removed. Free some space, or change backup.directory"
  for base; do
    log "warning: removing $base.db early, because the disk is too small for all backups"
    rm -f "$base.json"
    rm -f "$base.db"
  done
}

corrupt() { # REASON
  die 5 "the new snapshot is corrupt and was deleted: $1. The last good backup is unchanged"
}

test_failed() { # REASON: only a wrong checksum proves that the snapshot is the cause
  print_error
  ! grep -q 'expected sha256' "$WORK/output" || corrupt 'its checksum does not match'
  die 5 "the new snapshot was deleted, because $1. The last good backup is unchanged. Fix the cause above"
}

# `snapshot status` does not detect a flipped bit. A restore does: it checks the SHA-256 in the last 32 bytes.
test_restore() { # FILE
  size=$(wc -c <"$1")
  [ $((size % 512)) = 32 ] || corrupt "$size bytes is not a valid size"
  # Both programs read the whole file. At the same time, they share one pass over the disk.
  with_timeout "$RESTORER" snapshot status "$1" -w json >"$WORK/content" 2>"$WORK/errors" &
  with_steady_sync "$WORK/restored" \
    with_timeout "$RESTORER" snapshot restore "$1" --data-dir "$WORK/restored" >"$WORK/output" 2>&1 || {
    wait
    test_failed 'it could not be restored'
  }
  # A scratch copy of this run, never a member's data.
  rm -rf "$WORK/restored"
  wait $! || {
    mv "$WORK/errors" "$WORK/output"
    test_failed 'its content could not be read'
  }
  content=$(cat "$WORK/content")
}

# A count of five million keys delays the member's writes for a second or two. The metrics have the number without that cost.
many_keys() { # prints the current number of keys, if it is above 500,000
  # shellcheck disable=SC2016 # expands in bash
  gauge=$(timeout 5 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$1" && printf "GET /metrics HTTP/1.0\r\n\r\n" >&3 && cat <&3' - "$METRICS_PORT" 2>/dev/null |
    sed -n 's/^etcd_debugging_mvcc_keys_total \([0-9.e+]*\)$/\1/p')
  keys=$(printf %.0f "${gauge:-0}")
  [ "$keys" -le 500000 ] || printf '%s\n' "$keys"
}

# The totalKey of `snapshot status` includes old revisions and deleted keys, so the member counts instead.
count_keys() { # REVISION: 0 is the current one
  range=$(local_etcdctl 60 get '' --prefix --keys-only --limit=1 --consistency=s --rev="$1" -w json 2>/dev/null) || return
  # The count follows a key of any length, and a shell needs quadratic time to cut a text.
  keys=$(field count "$(printf '%s\n' "$range" | tail -c 100)")
  printf '"keys":%s,' "${keys:-0}"
}

# `auth status` would crash the members that still run etcd 3.4. This login fails only if authentication is on.
authentication() {
  if refusal=$(local_etcdctl 5 --user=etcd-backup-probe:none get x --consistency=s --keys-only 2>&1 >/dev/null); then
    printf '"authentication":false,'
  else
    case $refusal in *'authentication failed'*) printf '"authentication":true,' ;; esac
  fi
}

manifest() { # FILE
  sum=$(tail -c 32 "$1" | od -An -vtx1 | tr -d ' \n')
  printf '{"format":1,"file":"%s","at":"%s","cluster":"%s","clusterId":"%x","member":"%s",' \
    "$name.db" "$at" "$CLUSTER" "$(field cluster_id "$status")" "$MEMBER"
  if [ "$scheme" = https ] && can_use http; then schemes=http,https; else schemes=$scheme; fi
  printf '"address":"%s","schemes":"%s",' "$ADDRESS" "$schemes"
  if [ -n "$reported_keys" ]; then
    printf '"keys":%s,' "$reported_keys"
  else
    # The revision may be compacted already. A backup without a count is still good.
    count_keys "$(field revision "$content")" || count_keys 0 || :
  fi
  [ ! -e .manual ] || printf '"manual":true,'
  authentication
  printf '"version":"%s","revision":%s,"hash":"%x","size":%s,"sha256":"%s","restored":true}\n' \
    "$(field version "$status")" "$(field revision "$content")" "$(field hash "$content")" "$size" "$sum"
}

# Keeps one backup for each of the newest hours, then one for each day.
# A backup taken after an accident must not replace the good one of the same hour. So manual backups are counted
# separately, and the newest KEEP_HOURLY others always stay: `systemctl start etcd-backup` looks like the timer.
KEEP_MANUAL=10
prune() {
  list_backups
  kept=0 group=''
  while read -r is_future stamp base; do
    [ "$is_future" = "$group" ] || group=$is_future earlier=$kept manual=0 hours=0 days=0 last_hour='' last_day=''
    hour=${stamp%?????} day=${stamp%T*}
    if [ "$manual" -lt "$KEEP_MANUAL" ] && grep -q '"manual":true' "$base.json"; then
      manual=$((manual + 1))
    elif [ "$hour" != "$last_hour" ] && [ "$hours" -lt "$KEEP_HOURLY" ]; then
      hours=$((hours + 1)) last_hour=$hour
    elif [ "$hour" != "$last_hour" ] && [ "$day" != "$last_day" ] && [ "$days" -lt "$KEEP_DAILY" ]; then
      days=$((days + 1)) last_day=$day
    elif [ "$base" != "$name" ] && [ $((kept - earlier - manual)) -ge "$KEEP_HOURLY" ]; then
      # The new backup always stays, even if a wrong clock makes it look old.
      rm -f "$base.json"
      rm -f "$base.db"
      continue
    fi
    kept=$((kept + 1))
  done <"$WORK/all"
}

[ $# = 0 ] || die 2 'usage: etcd-backup'
# During an upgrade with packages, a member has no etcdutl until its own turn.
if [ ! -x "$RESTORER" ] && "$ETCDCTL" version 2>&1 | grep -q '^etcdctl version: 3\.4\.'; then RESTORER=$ETCDCTL; fi
for program in "$ETCDCTL" "$RESTORER"; do
  [ -x "$program" ] || die 2 "$program is missing. Run runbooks 01 and 08"
done
cd "$DIRECTORY" 2>/dev/null || die 2 "cannot enter $DIRECTORY. Run this as root, after runbook 08"

# Child processes inherit the lock, so a child that survives a kill still holds it.
exec 9>>.lock
flock -n 9 || die 75 'another backup is running on this host. Follow it with: journalctl -fu etcd-backup'
WORK=.working
rm -rf "$WORK"
trap 'rm -rf "$WORK" .manual' EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
exec 8>&2
trap 'trap "" ALRM; wait; timed_out 7 "nothing was saved, because a step" 2>&8' ALRM
mkdir "$WORK"
: >"$WORK/output"

detect_scheme
[ -n "$(field leader "$status")" ] ||
  log 'warning: this member has no leader, so the snapshot may lack recent writes'
make_room

until
  at=$(date -u +%Y-%m-%dT%H:%M:%SZ)
  name=$CLUSTER-$MEMBER-$(printf '%s' "$at" | tr -d ':-')
  [ ! -e "$name.db" ] && [ ! -e "$name.json" ]
do sleep 1; done
part=$WORK/$name.db.part

reported_keys=$(many_keys)
with_steady_sync "$WORK" local_etcdctl "$STEP_TIMEOUT" snapshot save "$part" >"$WORK/output" 2>&1 || {
  print_error
  die 3 "the member sent no snapshot, so nothing was saved"
}
test_restore "$part"
manifest "$part" >"$WORK/manifest"

sync "$part" "$WORK/manifest"
mv "$part" "$name.db"
sync .
mv "$WORK/manifest" "$name.json"
sync .

prune
printf 'saved %s/%s.db: revision %s, %s bytes, test-restored; %s kept\n' \
  "$DIRECTORY" "$name" "$(field revision "$content")" "$size" "$kept"
[ -n "$COPY" ] || exit 0
# The command runs without the lock, because it may leave a background process behind.
# It can hold a password, so it is not passed as an argument: ps shows arguments to every user.
# shellcheck disable=SC2016 # expands in the inner shell
SNAPSHOT=$DIRECTORY/$name.db MANIFEST=$DIRECTORY/$name.json COPY=$COPY \
  timeout -k 5 "$STEP_TIMEOUT" sh -c 'eval "$COPY"' </dev/null >&2 8>&- 9>&- || {
  [ $? != 124 ] || timed_out 6 "the snapshot is good and stays in $DIRECTORY, but backup.copy"
  die 6 "the snapshot is good and stays in $DIRECTORY, but backup.copy failed"
}
# status reads this record of the last copy.
{ cp "$name.json" ".copied.$$" && mv ".copied.$$" .copied; } || rm -f ".copied.$$"
