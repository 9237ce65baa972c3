#!/bin/sh
# bootstrap.sh [EXTRA_PACKAGE…] installs missing Debian packages and npm modules. Safe to run again, or in parallel.
# With --lab-optional, a Linux machine that cannot run the lab gets only the npm modules.
set -eu
umask 022
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")/../.."

stop() {
  printf '%s\n' "$@" >&2
  exit 2
}

why_no_lab=$(sh test/lab/why-no-lab.sh)
if [ "${1-}" = --lab-optional ] && [ "$(uname -s)" = Linux ]; then
  shift
elif [ -n "$why_no_lab" ]; then
  stop "The lab cannot run here: $why_no_lab." \
    'It needs root on a machine or a VM with Debian 12 or 13. Nothing was installed.' '' \
    'To set up your own hosts, which needs no lab: "Quick start" in README.md' \
    'To read a recorded run: docs/onboarding.md' \
    'To run the tests that need no lab, on Linux: npm test'
fi
command -v node >/dev/null || stop 'Node.js is missing. Install version 26 or newer, with npm, and run this again.'
command -v npm >/dev/null || stop 'npm is missing. Install it and run this again.'
major=$(node -p 'process.versions.node.split(".")[0]')
[ "$major" -ge 26 ] || stop "Node.js $(node --version) is too old. Install version 26 or newer and run this again."

# The kernel releases the lock when this shell and its children exit.
exec 9<.
flock 9

wanted="apt-utils busybox ca-certificates curl debian-archive-keyring e2fsprogs git golang-cfssl iproute2 iptables jq \
mkcert mmdebstrap openssh-client openssl passwd procps restic shellcheck systemd-container util-linux xz-utils $*"

# shellcheck disable=SC2086 # a list of names
missing() {
  { dpkg-query -W -f '${db:Status-Status} ${Package}\n' $wanted 2>/dev/null || :; } |
    awk -v wanted="$wanted" '
      $1 == "installed" { have[$2] = 1 }
      END { n = split(wanted, names, " "); for (i = 1; i <= n; i++) if (!(names[i] in have)) print names[i] }'
}

# shellcheck disable=SC2086 # a list of names
install() {
  DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0 \
    install -y --no-install-recommends $lacking >/dev/null
}

lacking=$(missing | tr '\n' ' ')
if [ -n "$lacking" ] && [ -z "$why_no_lab" ]; then
  echo "Installing Debian packages: $lacking"
  # An old package list may name deleted files, so update it and retry.
  # shellcheck disable=SC2086 # a list of names
  if ! apt-cache show $lacking >/dev/null 2>&1 || ! install 2>/dev/null; then
    apt-get -qq -o DPkg::Lock::Timeout=300 update
    install
  fi
fi

if [ ! -e node_modules/.package-lock.json ] || [ -n "$(find package-lock.json -newer node_modules/.package-lock.json)" ]; then
  echo 'Installing npm modules'
  npm ci --ignore-scripts --no-audit --no-fund --loglevel=error >/dev/null
  touch node_modules/.package-lock.json
fi
