# shellcheck shell=sh

# keepalived 2.2 sends SIGTERM to its own process group when it tests a configuration that has a script.
keepalived_accepts() { # FILE
  (
    trap '' TERM
    exec keepalived -t -f "$1"
  )
}

# A VRRP election takes three missed advertisements of 0.5 s each.
# Shown as: wait until the virtual IP $1 stops moving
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
