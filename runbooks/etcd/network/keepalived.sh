# shellcheck shell=sh

# keepalived 2.2 sends SIGTERM to its own process group when it tests a configuration that has a script.
keepalived_accepts() { # FILE
  (
    trap '' TERM
    exec keepalived -t -f "$1"
  )
}

# A VRRP election takes three missed advertisements of 0.5 s each.
until_vrrp_settles() { # VIRTUAL_IP: until this host has neither gained nor lost it for 2 s
  stable=0 held=
  awaiting "the virtual IP $1 stops moving"
  while [ "$stable" -lt 8 ]; do
    holds=$(ip -o addr show to "$1" | grep -c .) || :
    if [ "$holds" = "$held" ]; then stable=$((stable + 1)); else stable=0; fi
    held=$holds
    pause 0.25
  done
  trap - TERM
}

# HAProxy stops first: without the address, it could not close idle connections, and their watches would hang.
# keepalived restarts on standby. It takes the virtual IP back only if no other load balancer takes it.
release_virtual_ip() { # HAPROXY_UNIT KEEPALIVED_UNIT
  code=0
  { systemctl stop "$1" && systemctl restart "$2"; } || code=$?
  systemctl start "$1"
  return "$code"
}
