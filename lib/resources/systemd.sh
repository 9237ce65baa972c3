# shellcheck shell=sh

# Shown as: sync the links of the enabled units to disk
flush_links() { # systemctl does not sync its links
  set -- /etc/systemd/system/*.wants
  [ -d "$1" ] || shift
  sync /etc/systemd/system "$@"
}

is_retrying() { # UNIT FILE...: whether it waits for its automatic restart, or is still starting with older files
  read_unit_state "$1"
  # systemd recreates this link at every start. A restored file can have an old mtime, so its ctime counts.
  started=/run/systemd/units/invocation:$1
  shift
  case ${state-} in
    *' SubState=auto-restart'*) ;;
    *' ActiveState=activating '*) [ $# -gt 0 ] && [ "$(find "$@" -newercm "$started" 2>/dev/null)" ] ;;
    *) return 1 ;;
  esac
}

is_loaded() { # UNIT
  [ "$(systemctl show -p LoadState --value "$1")" != not-found ]
}

# A mask in /run would not override a unit in /etc.
# Shown as: write a drop-in that keeps packages from starting or stopping $1
write_hold() { # UNIT
  mkdir -p "/run/systemd/system/$1.d"
  printf '[Unit]\nRefuseManualStart=yes\nRefuseManualStop=yes\n' >"/run/systemd/system/$1.d/etcd-runbooks-hold.conf"
}

# Shown as: remove the drop-in that holds $1
remove_hold() { # UNIT
  rm -f "/run/systemd/system/$1.d/etcd-runbooks-hold.conf"
  rmdir "/run/systemd/system/$1.d" 2>/dev/null || :
}
