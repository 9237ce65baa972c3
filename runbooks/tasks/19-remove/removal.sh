# shellcheck shell=sh
# Removes services, files and packages.

stop_and_disable() { # UNIT
  disable_unit --now "$1"
  systemctl reset-failed "$1" 2>/dev/null || :
}

restore_before() { # PATH: undoes keep_before
  # A directory cannot be renamed over a file or a link.
  [ ! -d "$1.before" ] || rm -f "$1"
  mv -fT "$1.before" "$1"
  flush_name "$1"
}

remove_release() { # DIRECTORY: other files in it stay. The manifest is last, because it identifies the release
  rm -f "$1/etcd" "$1/etcdctl" "$1/etcdutl" "$1/.manifest"
  remove_if_empty "$1"
}

remove_if_empty() { # DIRECTORY...
  rmdir "$@" 2>/dev/null || :
}

unhold_packages() { # NAME...
  if command -v apt-get >/dev/null; then apt-mark -qq unhold "$@" >&2; else run_dnf versionlock delete "$@"; fi
}

other_uses() { # PACKAGE: prints unmanaged rules, jobs and caches. The copy service has no cache
  case $1 in
    ufw) ufw show added | grep '^ufw ' ;;
    nftables) systemctl is-enabled nftables | grep -x enabled || nft list tables ;;
    restic) grep -rlw --exclude='etcd-backup*' restic /etc/cron* /var/spool/cron /etc/systemd/system ||
      ls -d /root/.cache/restic /home/*/.cache/restic ;;
  esac 2>/dev/null | grep -v 'etcd[-_]runbooks'
}

purge_package() { # NAME: keeps the package if another package depends on it
  if ! command -v apt-get >/dev/null; then
    if rpm -e --test "$1" >&2; then run_dnf remove --noautoremove "$1"; fi
  elif [ "$(apt-get -s --no-auto-remove purge "$1" | grep -cE '^(Purg|Remv|Inst) ')" = 1 ]; then
    DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-auto-remove -o DPkg::Lock::Timeout=120 purge "$1" >&2
  fi
}
