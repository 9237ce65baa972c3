# shellcheck shell=sh
# Reads TCP sockets.

listening() { # PORT
  ss -Hltn "sport = :$1" | grep -q .
}

connected() { # PORT: prints the remote address of each connection
  sockets=$(ss -Htn state established "( sport = :$1 )") || return
  printf %s "$sockets" | awk '{ print $4 }' | sort -u
}
