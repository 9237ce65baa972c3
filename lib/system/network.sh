# shellcheck shell=sh
# Reads TCP sockets.

listening() { # PORT
  ss -Hltn "sport = :$1" | grep -q .
}

connected() { # PORT: prints the remote address of each connection
  ss -Htn state established "( sport = :$1 )" | awk '{ print $4 }'
}
