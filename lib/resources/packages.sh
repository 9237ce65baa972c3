# shellcheck shell=sh
# Installs and upgrades distribution packages with apt-get or dnf.

# Keeps a package from starting or stopping a unit. A mask in /run would not override a unit in /etc.
hold_unit() { # [UNIT]
  [ "${1-}" ] || return 0
  HELD=$1
  mkdir -p "/run/systemd/system/$1.d"
  printf '[Unit]\nRefuseManualStart=yes\nRefuseManualStop=yes\n' >"/run/systemd/system/$1.d/etcd-runbooks-hold.conf"
  trap 'release_unit "$HELD"' EXIT
  # systemd reads the drop-in of an unknown unit when the package installs that unit.
  [ "$(systemctl show -p LoadState --value "$1")" = not-found ] || systemctl daemon-reload
}

release_unit() { # [UNIT]
  trap - EXIT
  [ "${1-}" ] || return 0
  rm -f "/run/systemd/system/$1.d/etcd-runbooks-hold.conf"
  rmdir "/run/systemd/system/$1.d" 2>/dev/null || :
  systemctl daemon-reload
}

refresh_packages() { # updates the package lists
  if command -v apt-get >/dev/null; then apt_update; else run_dnf makecache; fi
  date +%s >/run/etcd-runbooks/packages-refreshed
}

install_package() { # NAME [UNIT]: the unit is held while it installs, so that nothing starts unconfigured
  hold_unit "${2-}"
  install -D -m 644 /dev/null "/var/lib/etcd-runbooks/installed/$1" # 19-remove purges only these packages
  if command -v apt-get >/dev/null; then apt_install "$1"; else run_dnf install "$1"; fi
  sync -f / /etc /usr /var # otherwise a power cut could leave an installed package with empty files
  release_unit "${2-}"
}

refresh_all_sources() { # unlike refresh_packages, it fails if apt cannot reach a source, which may have the security updates
  if command -v apt-get >/dev/null; then
    apt-get -qq -o APT::Update::Error-Mode=any update >&2
  else
    run_dnf --refresh makecache
  fi
}

pending_upgrades() { # prints package names from the cached lists, without held packages
  if command -v apt-get >/dev/null; then
    plan=$(apt-get --simulate --with-new-pkgs upgrade) || return
    printf '%s\n' "$plan" | sed -nE 's/^(Inst|Conf) ([^ ]+).*/\2/p'
  else
    plan=$(dnf -C -q check-update) || [ $? = 100 ] || return
    printf '%s\n' "$plan" | sed -nE 's/^([^ ]+)\.[a-z0-9_]+( .*)?$/\1/p'
  fi
}

upgrade_packages() {
  (
    exec 9>&- # a daemon that a package starts must not inherit the lock
    umask 022
    if command -v apt-get >/dev/null; then
      apt_unattended
      dpkg --force-confold --configure -a >&2 || : # finishes an interrupted upgrade. apt-get reports what remains
      # A new kernel is a new package. Unlike dist-upgrade, this removes no package.
      apt-get -qq -y --with-new-pkgs -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=600 upgrade >&2
    else
      run_dnf upgrade
    fi
  )
  sync -f / /etc /usr /var
}

apt_unattended() { # needrestart could restart etcd without a check of quorum
  export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1
}

apt_install() { # [OPTION...] NAME[=VERSION]...
  apt_unattended
  apt_try "$@" || {
    dpkg --configure -a >&2
    apt_update || : # a new machine has no package lists. If one source fails, apt still reads the others
    apt_try "$@"
  }
}

apt_try() {
  apt-get -qq -y --no-install-recommends -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=120 install "$@" >&2
}

apt_update() {
  apt-get -qq -o DPkg::Lock::Timeout=120 update >&2
}

run_dnf() { # WORDS...
  command -v dnf >/dev/null || die "cannot $*: this host has neither apt-get nor dnf. Use its package manager by hand"
  dnf -y -q "$@" >&2
}
