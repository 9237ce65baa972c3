# shellcheck shell=sh
# shellcheck disable=SC2154 # $place and $name come from split
# Installs etcd from a release archive, or from the distribution's packages.

require_version() { # VERSION DIRECTORY [HINT]
  printed=$("$2/etcd" --version 2>&1 | head -n 1) || :
  [ "$printed" = "etcd Version: $1" ] || die "$2/etcd prints '$printed', expected 'etcd Version: $1'${3-}"
}

print_manifest() { # DIRECTORY: the name, size, time and SHA-256 of each binary
  for program in "$1"/etcd "$1"/etcdctl "$1"/etcdutl; do
    [ ! -f "$program" ] ||
      printf '%s %s %s\n' "${program##*/}" "$(stat -c '%s %Y' "$program")" "$(sha256_of "$program")"
  done
}

install_release() { # DIRECTORY VERSION ARCHITECTURE SHA256 SOURCE...: each source is a URL or an upload
  release=$1 version=$2 architecture=$3 wanted=$4
  shift 4
  split "$release"
  staging=$place/.$name.new
  archive=$staging/archive.tar.gz
  rm -rf "$staging"
  mkdir -p "$staging"
  fetched=
  for source in "$@"; do
    case $source in
      http*) curl -fsSL --connect-timeout 10 --speed-limit 1000 --speed-time 30 -o "$archive" "$source" >&2 || continue ;;
      *) cat "$SESSION/$source" >"$archive" ;;
    esac
    fetched=$source
    break
  done
  [ "$fetched" ] || die "all downloads failed: $*
If this host has no internet access, set install.from to push, mirror or package in the inventory."
  found=$(sha256_of "$archive")
  [ "$found" = "$wanted" ] || {
    rm -rf "$staging"
    die "$fetched has sha256 $found, expected $wanted; it was not unpacked"
  }
  tar -xzf "$archive" -C "$staging" --no-same-owner --strip-components=1 --wildcards "etcd-v$version-linux-$architecture/etcd*"
  rm -f "$archive"
  for program in "$staging/etcd" "$staging/etcdctl" "$staging"/etcd*; do
    if [ ! -f "$program" ] || [ -L "$program" ]; then die "the archive has no regular file ${program##*/}"; fi
  done
  chown -R root:root "$staging"
  chmod 755 "$staging" "$staging"/etcd*
  sync "$staging"/etcd* & # runs while the binaries are hashed
  syncing=$!
  require_version "$version" "$staging" ' (wrong architecture, or a directory mounted noexec?)'
  print_manifest "$staging" >"$staging/.manifest"
  sync "$staging/.manifest" "$staging"
  wait "$syncing"
  make_directory "$release" 755 root root
  # The order matters. Runbooks that find etcd expect its tools, and the manifest marks the installation as complete.
  mv -f "$staging"/etcd?* "$staging/etcd" "$staging/.manifest" "$release"
  rmdir "$staging"
  sync "$release"
}

# Prints `refreshed`, `manager NAME`, `installed NAME VERSION [DPKG_STATUS]` and `locked NAME`.
# A lock is `etcd-0:3.5.16-1.el9.*` in dnf 4, and `name = "etcd"` in dnf 5.
# shellcheck disable=SC2086 # each argument is a list of words
installed_packages() { # DEB_NAMES RPM_NAMES
  [ -z "$(find /run/etcd-runbooks/packages-refreshed -mmin -10)" ] || echo refreshed
  if command -v apt-get >/dev/null; then
    echo manager apt
    dpkg-query -W -f 'installed ${Package} ${Version} ${db:Status-Abbrev}\n' -- $1 | sed -n '/ .i *$/p'
  else
    ! command -v dnf >/dev/null || echo manager dnf
    rpm -q --qf 'installed %{NAME} %{VERSION}-%{RELEASE}\n' $2 | sed -n '/^installed/p'
    cat /etc/dnf/versionlock.toml /etc/dnf/plugins/versionlock.list |
      sed -nE 's/^(.+)-[^-]+-[^-]+$/locked \1/p; s/^name = "(.*)"$/locked \1/p'
  fi
} 2>/dev/null

available_versions() { # MANAGER NAME: prints `available NAME VERSION` from the cached package lists, newest first
  if [ "$1" = apt ]; then
    apt-cache madison "$2" | sed -n 's/^ *\([^ ]*\) | *\([^ ]*\) |.*/available \1 \2/p'
  else
    dnf -C -q list --showduplicates "$2" |
      sed -n 's/^\([^ ]*\)\.[a-z0-9_]* *\([0-9][^ ]*\) .*/available \1 \2/p' | sort -u -t ' ' -k 3Vr
  fi
} 2>/dev/null

# Installs packages and holds them. The manifest is written last, so the next run repeats a killed installation.
# shellcheck disable=SC2086 # $names is a list of words
install_packages() { # MANIFEST VERSION UNIT install|reinstall NAME=VERSION...
  manifest=$1 version=$2 held=$3 mode=$4 names=''
  shift 4
  hold_unit "$held"
  rm -f "$manifest"
  for package in "$@"; do names="$names ${package%%=*}"; done
  if command -v apt-get >/dev/null; then
    [ "$mode" = install ] || set -- --reinstall "$@"
    apt_install --allow-change-held-packages --allow-downgrades "$@"
    apt-mark -qq hold $names >&2
  else
    run_dnf versionlock delete $names 2>/dev/null || : # fails without a lock, or without the plugin
    if [ "$mode" = reinstall ]; then
      run_dnf reinstall $names
    else
      for package in "$@"; do
        shift
        set -- "$@" "${package%%=*}-${package#*=}"
      done
      run_dnf install "$@" # also downgrades
    fi
    # Locking is a plugin, which a minimal RHEL lacks (dnf-versionlock(8)). dnf 5 has it built in.
    run_dnf versionlock list 2>/dev/null || run_dnf install 'dnf-command(versionlock)'
    run_dnf versionlock add $names
  fi
  require_version "$version" /usr/bin
  release_unit "$held"
  print_manifest /usr/bin >"$manifest.new"
  switch_in "$manifest.new" "$manifest"
}
