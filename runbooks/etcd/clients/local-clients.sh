# shellcheck shell=sh
# The clients of etcd that run on this host, by a name that survives a reboot.

client_connections() { # PORT...: prints the process ID and the local address of each connection to these ports
  for port; do
    sockets=$(ss -Htnp state established "( dport = :$port )") || return
    printf '%s\n' "$sockets" | sed -nE 's/^\S+\s+\S+\s+(\S+) .*pid=([0-9]+).*/\2 \1/p'
  done
}

# They also run in containers, and are never idle. Patroni is a script, so its name can be the second argument.
known_program() { # PID: prints kube-apiserver or patroni
  is_of_login "/proc/$1" || tr '\0' '\n' <"/proc/$1/cmdline" | sed -nE '1,2s,^(.*/)?(kube-apiserver|patroni)$,\2,p'
}

lasting_service() { # PID: prints its service, unless that is a job, a login, or a part of the cluster
  unit=$(sed -nE '/\/user\.slice\//d; s,^(0:|[0-9]+:name=systemd):.*/([^/]+\.service)(/.*)?$,\2,p' "/proc/$1/cgroup" | head -n 1)
  case ${unit%%[@.]*} in '' | etcd | haproxy | keepalived | ssh | sshd | cron | crond | atd) return 0 ;; esac
  # A job with Type=oneshot is only `activating`.
  properties=$(systemctl show -p ActiveState,Transient,TriggeredBy -- "$unit") || return
  case $properties in
    *Transient=yes* | *TriggeredBy=[[:graph:]]*) ;;
    *ActiveState=active*) printf '%s\n' "$unit" ;;
  esac
}

local_clients() { # PORT...: prints the programs and services that are connected to these ports
  connections=$(client_connections "$@") || return
  for pid in $(printf '%s\n' "$connections" | cut -d ' ' -f 1 | sort -u); do
    known_program "$pid"
    lasting_service "$pid" || return
  done
}

# A program that crashes again and again also runs for a moment.
has_stayed_up() { # PID: whether it started at least 5 s before awk, in ticks of 10 ms
  awk '{ sub(/.*\) /, ""); start[NR] = $20 } END { exit !(NR == 2 && start[2] - start[1] >= 500) }' "/proc/$1/stat" /proc/self/stat
}

# A connection that fails in its TLS handshake does not last.
connected_programs() { # PORT...: prints the known programs that have stayed up, and that keep a connection
  earlier=$(client_connections "$@") && sleep 0.5 && later=$(client_connections "$@") || return
  for pid in $(printf '%s\n' "$later" | grep -xF -e "$earlier" | cut -d ' ' -f 1 | sort -u); do
    ! has_stayed_up "$pid" || known_program "$pid"
  done
  return 0
}

runs_service() { # PATTERN: whether an argument of a process matches. The programs of local users do not count
  # shellcheck disable=SC2013 # these paths have no spaces
  for found in $(grep -lsz "$1" /proc/[0-9]*/cmdline); do
    is_of_login "${found%/*}" || return 0
  done
  return 1
}
