# shellcheck shell=sh
# The programs of a client on its node. Any user can start a process with any name, and would then get the client's key.
# So a process counts only if root has defined it: in a unit, as a pod in the host's network, or below k0s.

supervisor_of() { # PID NAME: prints the unit and its properties, or nothing for a pod. Fails for any other process
  cgroup=$(sed -nE 's,^(0:|[0-9]+:name=systemd):(/.),\2,p' "/proc/$1/cgroup" | head -n 1)
  # With SystemdCgroup = false, containerd keeps the pods in system.slice.
  case $cgroup in
    /kubepods* | /system.slice/kubepods-*:* | /system.slice/containerd.service/kubepods* | /system.slice/k0s*.service*)
      [ "$(readlink "/proc/$1/ns/net")" = "$(readlink /proc/1/ns/net)" ] &&
        tr '\0' '\n' <"/proc/$1/cmdline" | head -n 1 | grep -qxE "(.*/)?$2"
      ;;
    *.service)
      properties=$(systemctl show -p Id,MainPID,ExecStart,KillMode,EnvironmentFiles -- "${cgroup##*/}") &&
        printf '%s\n' "$properties" | grep -qx "MainPID=$1" &&
        printf '%s\n' "$properties" | grep -q "^ExecStart=.*$2" &&
        printf '%s\n' "$properties"
      ;;
    *) return 1 ;;
  esac
}

program_pids() { # NAME
  grep -lszxE "(.*/)?$1" /proc/[0-9]*/cmdline | cut -d / -f 3 | while read -r pid; do
    ! supervisor_of "$pid" "$1" >/dev/null 2>&1 || printf '%s\n' "$pid"
  done
}

describe_programs() { # NAME: prints `process PID USER GROUP`, and more lines for that process. Variables have no values
  for pid in $(program_pids "$1" | head -n 50); do
    printf 'process %s %s\n' "$pid" "$(stat -c '%U %G' "/proc/$pid")"
    supervisor_of "$pid" "$1"
    tr '\n\0' ' \n' <"/proc/$pid/cmdline" | sed 's/^/argument /'
    tr '\n\0' ' \n' <"/proc/$pid/environ" | sed -nE 's/^((PATRONI|VIP)_\w+)=.*/variable \1/p'
  done
  return 0
}

# The 22nd field of `stat` is the start, in ticks of 10 ms. The kernel moves it with each step of the clock, unlike a file's time.
newer_than_process() { # PID FILE...: prints the files that were written after its start
  now=$(date +%s.%N)
  start=$(awk -v now="$now" '{ sub(/.*\) /, ""); ticks[NR] = $20 } END { if (NR == 2) printf "%.2f", now - (ticks[2] - ticks[1]) / 100 + 0.5 }' \
    "/proc/$1/stat" /proc/self/stat) || [ ! -d "/proc/$1" ] || return
  shift
  [ -z "$start" ] || ignore_missing find "$@" -maxdepth 0 -newermt "@$start" ! -newermt "@$now"
}

# Shown as: wait until $1 has stayed up for 3 s
wait_stable() { # UNIT
  wait_ready "$1"
  pause 3
  pause 0
}

# Shown as: try for up to $1 s: $3 $4 $5 $6 $7
retry_for() { # SECONDS MESSAGE COMMAND...: tries at least once
  end=$(($(date +%s) + $1)) message="$2 after $1 s"
  shift 2
  until "$@" >"$SESSION/out" 2>&1; do
    [ "$(date +%s)" -lt $end ] || die_with_output "$message"
    pause 0.5
  done
}

write_obstacle() { # USER DIRECTORY: prints `full` or `closed`, unless the user can write a file there
  place=$2
  until [ -e "$place" ]; do place=$(dirname "$place"); done
  # Root can use the reserved blocks.
  stat -f -c '%f %a %S %c %d' "$place" | awk -v user="$1" '
    (user == "root" ? $1 : $2) * $3 < 500000 || ($4 && $5 < 20) { print "full"; exit 1 }' || return 0
  if [ "$1" = root ] || (enter_givable "$@"); then
    [ -w "$place" ] || echo closed # put_file_as gives such a directory to the user
  else
    runuser -u "$1" -- test -w "$place" </dev/null || echo closed
  fi
}

# Shown as: check that the user $1 can read the files
can_read() { # USER FILE...: ignores a missing file, because a rollback removes new files
  reader=$1
  shift
  for path; do
    [ ! -e "$path" ] || runuser -u "$reader" -- test -r "$path" || die "$reader cannot read $path: check the directories above it"
  done
}

# Prints, with links resolved, the files in the flags of Kubernetes and etcd. No run replaces a file that has such a use.
named_files() { # prints `PROGRAM FLAG PATH`
  grep -lsxE 'kube[-a-z]*|etcd' /proc/[0-9]*/comm | cut -d / -f 3 | head -n 100 | while read -r pid; do
    tr '\n\0' ' \n' <"/proc/$pid/cmdline" | awk '
      NR == 1 { program = $0; sub(/.*\//, "", program); next }
      /^-/ { flag = $0; sub(/=.*/, "", flag); sub(/^-+/, "", flag); if (!sub(/^[^=]*=/, "")) next }
      { count = split($0, paths, /[,:]/); for (i = 1; i <= count; i++) if (paths[i] ~ /^\//) print program, flag, paths[i] }' |
      head -n 200 | while read -r program flag path; do
        [ ! -f "$path" ] || printf '%s %s %s\n' "$program" "$flag" "$(readlink -f -- "$path")"
      done
  done
  return 0
}

addresses_if_open() { # HOST PORT: prints `open` and the addresses of HOST, if it accepts a connection
  # shellcheck disable=SC2016 # expands in bash
  timeout 3 bash -c ': <>"/dev/tcp/$1/$2"' - "$@" || case $? in 1 | 124) return 0 ;; *) return 1 ;; esac
  echo open
  getent ahosts "$1" | cut -d ' ' -f 1
}

# Shown as: remove $2 and its copies, as the user $1
remove_with_copies() { # USER PATH
  # shellcheck disable=SC2016 # expands in the inner shell
  runuser -u "$1" -- sh -c 'rm -f "${1%/*}/.${1##*/}".new "${1%/*}/.${1##*/}".old "$1".before.* "$1.before" "$1" && sync "${1%/*}"' - "$2" </dev/null
}

# Shown as: set the time of $2 back to $3, as the user $1
backdate_as() { # USER PATH SECONDS
  runuser -u "$1" -- touch -c -d "@$3" "$2" </dev/null
}
