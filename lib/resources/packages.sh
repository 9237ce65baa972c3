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
