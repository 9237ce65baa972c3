# shellcheck shell=sh
# Installs etcd from a release archive, or from the distribution's packages.

# Shown as: check that $2/etcd has the version $1
require_version() { # VERSION DIRECTORY [HINT]
  output=$("$2/etcd" --version 2>&1) || :
  # On arm64, Debian's etcd 3.4 prints a warning first.
  printed=$(printf '%s\n' "$output" | grep -m 1 '^etcd Version: ') || printed=$output
  [ "$printed" = "etcd Version: $1" ] || die "$2/etcd prints '$printed', expected 'etcd Version: $1'${3-}"
}

print_manifest() { # DIRECTORY: the name, size, time and SHA-256 of each binary
  for program in "$1"/etcd "$1"/etcdctl "$1"/etcdutl; do
    [ ! -f "$program" ] ||
      printf '%s %s %s\n' "${program##*/}" "$(stat -c '%s %Y' "$program")" "$(sha256_of "$program")"
  done
}

# Shown as: create the empty directory $1
recreate_directory() { # DIRECTORY
  rm -rf "$1"
  mkdir -p "$1"
}

downloads_failed() { # URL...
  die "all downloads failed: $*
If this host has no internet access, set install.from to push, mirror or package in the inventory."
}

# Shown as: check that $1 has the sha256 $2
require_sha256() { # ARCHIVE SHA256 SOURCE
  found=$(sha256_of "$1")
  [ "$found" != "$2" ] || return 0
  rm -rf "${1%/*}"
  die "$3 has sha256 $found, expected $2; it was not unpacked.
If you changed etcd.version in the inventory, also update or remove etcd.sha256."
}

# Shown as: check that the binaries have the version $3, and move them to $2
move_verified_binaries() { # STAGING DIRECTORY VERSION
  staging=$1
  rm -f "$staging/archive.tar.gz"
  for program in "$staging/etcd" "$staging/etcdctl" "$staging"/etcd*; do
    if [ ! -f "$program" ] || [ -L "$program" ]; then die "the archive has no regular file ${program##*/}"; fi
  done
  chown -R root:root "$staging"
  chmod 755 "$staging" "$staging"/etcd*
  sync "$staging"/etcd* & # runs while the binaries are hashed
  syncing=$!
  require_version "$3" "$staging" ' (wrong architecture, or a directory mounted noexec?)'
  print_manifest "$staging" >"$staging/.manifest"
  sync "$staging/.manifest" "$staging"
  wait "$syncing"
  make_directory "$2" 755 root root
  # The order matters. Runbooks that find etcd expect its tools, and the manifest marks the installation as complete.
  mv -f "$staging"/etcd?* "$staging/etcd" "$staging/.manifest" "$2"
  rmdir "$staging"
  sync "$2"
}

# Shown as: record the checksums of the binaries in $1
put_manifest() { # PATH
  print_manifest /usr/bin >"$1.new"
  switch_in "$1.new" "$1"
}

# Shown as: keep /var/lib/etcd and the user etcd if the package etcd-server is purged
keep_data_on_purge() { # POSTRM: the command `:` does nothing
  [ ! -e "$1" ] || sed -i -E 's,^([[:blank:]]*)(deluser |rm -rf /var/lib/etcd),\1: \2,' "$1"
}

# Prints `refreshed`, `manager NAME`, `installed NAME VERSION [DPKG_STATUS]` and `locked NAME`.
# A lock is `etcd-0:3.5.16-1.el9.*` in dnf 4, and `name = "etcd"` in dnf 5.
# shellcheck disable=SC2086 # each argument is a list of words
installed_packages() { # DEB_NAMES RPM_NAMES
  [ -z "$(find /run/etcd-runbooks/packages-refreshed -mmin -10)" ] || echo refreshed
  if command -v apt-get >/dev/null; then
    echo manager apt
    packages=$(dpkg-query -W -f 'installed ${Package} ${Version} ${db:Status-Abbrev}\n' -- $1) || [ $? = 1 ] || return
    printf '%s\n' "$packages" | sed -n '/ .i *$/p'
  elif command -v dnf >/dev/null; then
    echo manager dnf
    rpm -q --qf 'installed %{NAME} %{VERSION}-%{RELEASE}\n' $2 | sed -n '/^installed/p'
    cat /etc/dnf/versionlock.toml /etc/dnf/plugins/versionlock.list |
      sed -nE 's/^(.+)-[^-]+-[^-]+$/locked \1/p; s/^name = "(.*)"$/locked \1/p'
  fi
}

available_versions() { # MANAGER NAME: prints `available NAME VERSION` from the cached package lists, newest first
  if [ "$1" = apt ]; then
    apt-cache madison "$2" | sed -n 's/^ *\([^ ]*\) | *\([^ ]*\) |.*/available \1 \2/p'
  else
    dnf -C -q list --showduplicates "$2" |
      sed -n 's/^\([^ ]*\)\.[a-z0-9_]* *\([0-9][^ ]*\) .*/available \1 \2/p' | sort -u -t ' ' -k 3Vr
  fi
}
