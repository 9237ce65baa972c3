# shellcheck shell=sh
# Reads TCP sockets.

listening() { # PORT
  ss -Hltn "sport = :$1" | grep -q .
}

connected() { # PORT: prints the remote address of each connection
  sockets=$(ss -Htn state established "( sport = :$1 )") || return
  printf %s "$sockets" | awk '{ print $4 }' | sort -u
}

probe_ports() { # ADDRESS/PORT...: prints each with `open`, `refused` or, after 3 s, `filtered`
  # shellcheck disable=SC2016 # expands in bash, which writes whole lines
  answers=$(timeout 3 bash -c 'for to; do (exec 3<>"/dev/tcp/$to" && printf "/%s: open\n" "$to") & done; wait' bash "$@" 2>&1) ||
    [ $? = 124 ] || { printf '%s\n' "$answers" >&2 && return 2; }
  for to; do
    case $answers in
      *"/$to: open"*) printf '%s\n' "$to open" ;;
      *"/$to: Connection refused"*) printf '%s\n' "$to refused" ;;
      *) printf '%s\n' "$to filtered" ;;
    esac
  done
}
