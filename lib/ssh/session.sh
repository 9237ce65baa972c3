#!/bin/sh
# The host's side of a session. session.ts sets NONCE, which marks control lines, and BEAT and STALL, in seconds.
# The shell exits after five beats without a frame. Frames on standard input have a length, so their content never
# runs as a command:
#
#   put NAME LENGTH            store the bytes that follow in the session's directory
#   append PATH LENGTH         append the bytes that follow to a file; remove the file if that fails
#   run DEADLINE LENGTH        run the bytes that follow as a script; answer: its stdout, "@NONCE stderr", its stderr,
#                              "@NONCE RC BEGAN ENDED" (seconds of /proc/uptime)
#   stream DEADLINE LENGTH     like run, but its stdout is binary: it comes between "@NONCE binary" and "@NONCE"
#   start JOB DEADLINE         run the script JOB/run in the background, with JOB as its session's directory; no answer,
#                              but the files JOB.out, JOB.err and, at its end, JOB.code
#   lock RECORD                lock the machine until this shell exits; the record describes the holder
#   unlock                     release the lock
#   note RECORD                replace the holder's record
#   ping                       a heartbeat; without one the shell exits, which frees the lock of a vanished controller
#
# A shell reads ahead, so no frame is sent before "ready".
#
# Frames are also read while a script runs, so a lost connection is detected immediately. The script then finishes and
# keeps the lock, and the record of the holder starts with "gone".
ROOT=/run/etcd-runbooks
SESSION=$ROOT/session.$$
watcher='' frames=0 job='' background='' record=''

begin() {
  cd / # root may not read a home on NFS
  umask 077
  LC_ALL=C
  PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
  SHLVL=1 # a top-level bash reads ~/.bashrc in an ssh session
  export LC_ALL PATH SESSION SHLVL
  unset BASH_ENV
  for name in $(env | sed -n 's/^\(ETCD[A-Z0-9_]*\)=.*/\1/p'); do unset "$name"; done
  for stale in "$ROOT"/session.*; do
    [ ! -d "$stale" ] || [ -d "/proc/${stale##*.}" ] || discard "$stale"
  done
  mkdir -p "$SESSION" || exit 1
  trap leave EXIT
  trap 'exit 129' HUP
  logged=${SUDO_UID:+ sudo}
  ! is_logged 0 || logged="$logged input"
  ! is_logged 1 || logged="$logged output"
  printf '\n@%s ready%s\n' "$NONCE" "$logged"
}

# Without a terminal, sudo replaces a stream with a pipe only to log it. This also detects log servers and plugins.
# shellcheck disable=SC3013 # -ef is in POSIX.1-2024
is_logged() { # DESCRIPTOR: sudo.ts sets LOGIN_PID
  [ -e "/proc/${LOGIN_PID:-0}/fd/$1" ] && ! [ "/proc/$LOGIN_PID/fd/$1" -ef "/proc/$$/fd/$1" ]
}

# POSIX read has no timeout, so a watchdog process ends the shell. The lock or the first heartbeat starts it.
watched() {
  [ -z "$watcher" ] || return 0
  watch </dev/null >/dev/null 2>&1 &
  watcher=$!
}
watch() {
  trap 'kill "$nap"; exit' TERM
  before='' waits=0
  while [ "$waits" -lt 4 ]; do
    sleep "$BEAT" &
    nap=$!
    wait "$nap"
    read -r _ _ _ parent _ </proc/self/stat
    [ "$parent" = $$ ] || exit
    read -r now <"$SESSION/waiting" || now=''
    if [ "$now" ] && [ "$now" = "$before" ]; then waits=$((waits + 1)); else waits=0; fi
    before=$now
  done
  kill -HUP $$
}

read_frame() {
  frames=$((frames + 1))
  printf '%s\n' "$frames" >"$SESSION/waiting"
  IFS= read -r frame || return
  echo >"$SESSION/waiting"
}

# A truncated frame never runs. The timeout allows for 20 kB/s, and frees the lock if the controller hangs in a frame.
read_body() { # LENGTH COMMAND...: the command reads exactly LENGTH bytes
  seconds=$((STALL + $1 / 20000))
  shift
  timeout "$seconds" "$@" && read_frame && [ "$frame" = . ]
}

take() { # NAME LENGTH
  case $1 in */*) [ -d "$SESSION/${1%/*}" ] || mkdir "$SESSION/${1%/*}" || return ;; esac
  [ ! -L "$SESSION/$1" ] || rm "$SESSION/$1"
  fits_in_memory "$2" || link_to_disk "$1" || return
  read_body "$2" head -c "$2" >"$SESSION/$1"
}

# The disk syncs the earlier chunks while this chunk arrives. One large sync at the end would stall etcd's fsyncs.
# oflag=nocache would also write early, but the kernel evicts such pages first, and the file is about to be read.
append() { # PATH LENGTH
  dd if=/dev/null of="$1" conv=notrunc,fdatasync status=none &
  read_body "$2" dd of="$1" bs=128K count="$2" iflag=count_bytes,fullblock oflag=append conv=notrunc status=none
  received=$?
  wait $! && [ "$received" = 0 ] && return
  rm -f "$1" # it may have filled etcd's disk
  return 1
}

# systemd needs free space in /run, so an upload may take only half of it. Small files, such as keys, never go to a disk.
fits_in_memory() { # LENGTH
  [ "$1" -lt 1048576 ] || [ "$1" -lt $(($(stat -f -c '%a * %S' "$SESSION") / 2)) ]
}

link_to_disk() { # NAME
  [ -L "$SESSION/disk" ] || ln -s "$(mktemp -d /var/tmp/etcd-runbooks.XXXXXX)" "$SESSION/disk" || return
  ln -sf "disk/$1" "$SESSION/$1"
}

discard() { # SESSION
  [ ! -L "$1/disk" ] || rm -rf "$(readlink "$1/disk")"
  rm -rf "$1"
}

# Overwrites the first line, so a reader never finds the file empty.
hold() { # RECORD
  record=$1
  printf '%s\n' "$1" 1<>"$ROOT/holder"
}

perform() { # DEADLINE run|stream
  [ "$2" = run ] || printf '\n@%s binary\n' "$NONCE"
  read -r began _ </proc/uptime
  timeout -k 5 "$1" sh "$SESSION/run" 2>"$SESSION/err"
  code=$?
  read -r ended _ </proc/uptime
  [ "$2" = run ] || printf '@%s' "$NONCE"
  printf '\n@%s stderr\n' "$NONCE"
  if [ -s "$SESSION/err" ]; then
    head -c -65536 "$SESSION/err" | head -c 8192 # a crash prints its cause first
    tail -c 65536 "$SESSION/err"
  fi
  printf '\n@%s %s %s %s\n' "$NONCE" "$code" "$began" "$ended"
  exit 0
}

perform_in_background() { # DIRECTORY DEADLINE
  SESSION=$1 timeout -k 5 "$2" sh "$1/run" >"$1.out" 2>"$1.err"
  printf '%s\n' $? >"$1.code"
  rm -rf "$1"
}

ended() { # waits for the running script, and exits if it was killed before it could answer
  [ "$job" ] || return 0
  begun=$job job=''
  wait "$begun" || exit 1
}

alive() {
  [ "$job" ] || return 0
  kill -0 "$job" 2>/dev/null || ended
}

leave() {
  trap '' HUP
  [ -z "$job$background" ] || [ -z "$record" ] || hold "gone $record"
  true 2>/dev/null >"$SESSION/leaving" # for a script that would run for ever
  for directory in "$SESSION"/job*/; do true 2>/dev/null >"$directory/gone"; done # see pause in wait.sh
  for begun in $background; do wait "$begun"; done
  ended
  [ -z "$watcher" ] || kill "$watcher"
  discard "$SESSION"
}

serve() {
  begin
  while read_frame; do
    # shellcheck disable=SC2086 # our own words, split on purpose
    set -- $frame
    [ "$1" = ping ] || ended
    case $1 in
      put) take "$2" "$3" || exit 1 ;;
      append) append "$2" "$3" || exit 1 ;;
      run | stream)
        take run "$3" || exit 1
        perform "$2" "$1" </dev/null &
        job=$!
        ;;
      start)
        perform_in_background "$SESSION/$2" "$3" </dev/null >/dev/null 2>&1 &
        background="$background $!"
        ;;
      lock)
        watched # first, so that the watchdog does not inherit the lock
        # The second lock makes sure that a refused run reads the record of the current holder.
        exec 8>>"$ROOT/turn" 9>>"$ROOT/lock"
        flock -w 10 8
        if flock -n 9; then
          hold "${frame#lock }"
          exec 8>&-
          printf '\n@%s 0\n' "$NONCE"
        else
          exec 9>&-
          IFS= read -r holder <"$ROOT/holder" || holder='Another run holds the lock'
          exec 8>&-
          printf '%s\n@%s 75\n' "$holder" "$NONCE"
        fi
        ;;
      unlock)
        exec 9>&-
        record=''
        ;;
      note) hold "${frame#note }" ;;
      ping)
        watched
        alive
        ;;
      *) exit 0 ;;
    esac
  done
}
serve
