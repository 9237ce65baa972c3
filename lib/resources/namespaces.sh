# shellcheck shell=sh

disabled_namespaces() { # prints "TYPE now" or "TYPE boot" for each type of namespace that a sandbox cannot create
  for type in user mnt uts; do
    read -r limit <"/proc/sys/user/max_${type}_namespaces" || limit=''
    [ "$limit" != 0 ] || printf '%s\n' "$type now"
  done
  # A container or a kernel build can also forbid them.
  unshare --user true || [ $? != 1 ] || echo 'user now'
  unshare --mount true || [ $? != 1 ] || echo 'mnt now'
  # The files come in the order of the next boot, so the last value applies (sysctl.d(5)).
  sysctl=$(PATH=$PATH:/usr/lib/systemd:/lib/systemd && command -v systemd-sysctl) || return 0
  "$sysctl" --cat-config | awk -F '[_=]' '
    { gsub(/[ \t\r]/, "") }
    /^-?user[.\/]max_(user|mnt|uts)_namespaces=/ { limit[$2] = $4 }
    END { for (type in limit) if (limit[type] == "0") print type, "boot" }'
}
