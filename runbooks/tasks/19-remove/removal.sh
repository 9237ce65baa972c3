# shellcheck shell=sh
# Removes files, and reads whether packages have other uses.

# Shown as: rename $1.before to $1
restore_before() { # PATH: undoes keep_before
  # A directory cannot be renamed over a file or a link.
  [ ! -d "$1.before" ] || rm -f "$1"
  mv -fT "$1.before" "$1"
  flush_name "$1"
}

# Shown as: remove the binaries in $1
remove_release() { # DIRECTORY: other files in it stay. The manifest is last, because it identifies the release
  rm -f "$1/etcd" "$1/etcdctl" "$1/etcdutl" "$1/.manifest"
  remove_if_empty "$1"
}

# Shown as: remove these directories if they are empty: $*
remove_if_empty() { # DIRECTORY...
  rmdir "$@" 2>/dev/null || :
}

other_uses() { # PACKAGE: prints unmanaged rules, jobs and caches, or a failure. The copy service has no cache
  case $1 in
    ufw) { ufw show added || echo 'ufw failed'; } | grep '^ufw ' ;;
    nftables) systemctl is-enabled nftables | grep -x enabled || nft list tables || echo 'nft failed' ;;
    restic) grep -rlw --exclude='etcd-backup*' restic /etc/cron* /var/spool/cron /etc/systemd/system ||
      ls -d /root/.cache/restic /home/*/.cache/restic ;;
  esac 2>/dev/null | grep -v 'etcd[-_]runbooks'
}

is_needed_by_none() { # PACKAGE: whether apt would purge only this package
  [ "$(apt-get -s --no-auto-remove purge "$1" | grep -cE '^(Purg|Remv|Inst) ')" = 1 ]
}
