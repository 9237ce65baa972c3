# shellcheck shell=sh
# Finds an etcd that these runbooks did not set up.

setting_in() { # NAME FILE...: its values as a flag, a variable or a YAML key; peer-NAME does not match
  spellings="$1|$(printf '%s\n' "$1" | tr a-z- A-Z_)"
  shift
  sed -nE "s/^(.*[^-_a-zA-Z])?(--?|ETCD_)?($spellings)[=: \"']+([^\"' ]+).*/\\4/p" "$@" | grep .
}

# Searches the default directories, and the directories that any etcd unit names. Units that --adopt replaced also count.
# shellcheck disable=SC2013,SC2154 # paths in units have no spaces; find_etcdctl sets $etcdctl
find_etcd_data() ( # DATA_BASE: prints the directories, their members and version, and how etcdctl can connect
  set +e
  base=$1 units=/etc/systemd/system
  set -- "$units"/*etcd*.service "$units"/*etcd*.service.before* "$units"/*etcd*.service.d/*.conf /lib/systemd/system/*etcd*.service
  for file in $(sed -nE 's/^EnvironmentFile=-?//p' "$@") $(setting_in config-file "$@"); do
    set -- "$@" "$file" "$file".before*
  done
  found=$(for parent in "$base" /var/lib/etcd / $(sed -nE 's/^WorkingDirectory=-?//p' "$@") $(setting_in data-dir "$@"); do
    for data in "$parent" "$parent/default" "$parent"/*.etcd; do
      [ ! -d "$data/member" ] || readlink -f "$data"
    done
  done | sort -u)
  [ "$found" ] || exit 0
  printf '%s\n' "$found" | while IFS= read -r data; do
    printf 'other %s\n' "$data"
    # Free pages of the database can hold older values.
    head -c 16777216 "$data/member/snap/db" | grep -aoE '[{]"id":[0-9]+,"peerURLs":[^{}]*}|clusterVersion[0-9]+\.[0-9]+' | sort -u
  done
  setting_in trusted-ca-file "$@" | sed -n '1s/^/tls --cacert=/p'
  setting_in cert-file "$@" | sed -n '1s/^/tls --cert=/p'
  setting_in key-file "$@" | sed -n '1s/^/tls --key=/p'
  ! find_etcdctl || printf '%s\n' "etcdctl $etcdctl"
)

describe_process() { # UNIT: prints nothing unless the unit's main process is etcd
  [ -d /run/systemd/system ] || return 0
  pid=$(systemctl show -p MainPID --value "$1") && describe_pid "$pid"
}

describe_pid() { # PID: prints nothing unless the process is etcd
  proc=/proc/$1
  grep -qsx etcd "$proc/comm" || return 0
  printf 'user %s\nbinary %s\ncwd %s\n' "$(stat -c %U "$proc")" "$(readlink "$proc/exe")" "$(readlink "$proc/cwd")"
  tr '\0' '\n' <"$proc/cmdline" | sed 's/^/argument /'
  tr '\0' '\n' <"$proc/environ" | sed -n 's/^ETCD_/variable &/p'
}

blocks_member() { # PID DATABASE PORT: prints nothing, unless the process has this file open, or listens on this port
  find -L "/proc/$1/fd" -maxdepth 1 -samefile "$2" 2>/dev/null || :
  ss -Hltnp "sport = :$3" | grep -F "pid=$1," || :
}

# Any user can give a process any name.
is_of_login() { # /proc/PID: whether a regular account runs it from a login or a scheduled job
  grep -qsE '^Uid:.[0-9]{4}' "$1/status" && grep -qsE '/(user[.]slice|(sshd?|crond?|atd)(@.*)?[.]service)(/|$)' "$1/cgroup"
}
