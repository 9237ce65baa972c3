# shellcheck shell=sh

pending_upgrades() { # prints package names from the cached lists, without held packages
  if command -v apt-get >/dev/null; then
    plan=$(apt-get --simulate --with-new-pkgs upgrade) || return
    printf '%s\n' "$plan" | sed -nE 's/^(Inst|Conf) ([^ ]+).*/\2/p'
  else
    plan=$(dnf -C -q check-update) || [ $? = 100 ] || return
    printf '%s\n' "$plan" | sed -nE 's/^([^ ]+)\.[a-z0-9_]+( .*)?$/\1/p'
  fi
}

# Shown as: record that these runbooks install $1
mark_installed() { # NAME: a removal purges only these packages
  install -D -m 644 /dev/null "/var/lib/etcd-runbooks/installed/$1"
}

APT_LOCK_WAIT=300 # seconds for all commands of a script

# apt's own DPkg::Lock::Timeout does not cover the locks of the lists and the archives, nor dpkg and apt-mark.
retry_if_locked() { # COMMAND...: of apt or dpkg. All its output goes to standard error. Exits if a lock stays held
  apt_announced=''
  while :; do
    apt_code=0
    LC_ALL=C "$@" >&2 2>"$SESSION/apt-errors" || apt_code=$?
    [ "$apt_code" != 0 ] || break
    apt_lock=$(grep -m 1 -E '^E: Could not get lock |^dpkg: error: .* locked by ' "$SESSION/apt-errors") || break
    [ "$(date +%s)" -lt "${apt_deadline:=$(($(date +%s) + APT_LOCK_WAIT))}" ] ||
      die "timed out after $APT_LOCK_WAIT s waiting for another package manager. $apt_lock"
    apt_line="waiting up to $APT_LOCK_WAIT s for another package manager. ${apt_lock#E: }"
    [ "$apt_lock" != "$apt_announced" ] || apt_line=''
    apt_announced=$apt_lock
    # The write fails once the connection is gone. Without the subshell, SIGPIPE would skip the script's cleanup.
    (printf '%s\n' "$apt_line") || exit 1
    sleep 2
  done
  cat "$SESSION/apt-errors" >&2
  return "$apt_code"
}
