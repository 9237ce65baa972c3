# Helpers for all end-to-end tests: create a lab, and run commands and runbooks on it.
#
#   setup_file()    { lab_up tls --members 3; }
#   teardown_file() { lab_down; }
#   @test "…"       { runbook 01-install; on etcd1 test -x /opt/etcd/bin/etcd; }

ROOT=$(cd "${BASH_SOURCE[0]%/*}/../../.." && pwd)

lab() { "$ROOT/bin/zx" "$ROOT/test/lab/lab.ts" "$@"; }

called() { export LAB=$1 LAB_KEYS=$ROOT/test/lab/keys/$1 INVENTORY=$ROOT/test/lab/$1.hosts.yaml; }

# cluster_up: provides a healthy cluster with a load balancer. With SHARED_LAB, it reuses the previous file's cluster.
cluster_up() {
  called "${SHARED_LAB-e2e-$(basename "$BATS_TEST_FILENAME" .bats)}"
  [ -z "${SHARED_LAB-}" ] || return 0
  if [ -e "$INVENTORY" ]; then lab up --name "$LAB" && runbook all --yes && return; fi
  lab_up "$LAB" && runbook all --yes
}

# lab_up NAME [FLAG…]: creates a lab, and replaces any lab with that name. Exports LAB, LAB_KEYS and INVENTORY.
lab_up() {
  called "$1"
  lab down --name "$LAB" && lab up --name "$LAB" "${@:2}"
}

# lab_up_with_sudo NAME [FLAG…]: `runbook` then logs in as admin, and gives sudo a password.
lab_up_with_sudo() {
  export SUDO_PASSWORD='a b"c'
  lab_up "$@" --user admin --sudo-password "$SUDO_PASSWORD"
}

# KEEP_LAB=1 keeps the lab, for debugging or for the next file.
lab_down() { [ -n "${KEEP_LAB-}" ] || [ -z "${LAB-}" ] || lab down --name "$LAB"; }

# available WORDS…: see test/lab/available.ts. Sets FOUND to the version, or fails and sets it to the reason
available() { FOUND=$(cd "$ROOT" && set -o pipefail && node test/lab/available.ts "$@" | tail -n 1); }

# needs WORDS…: the same, but it skips the test. In setup_file, it skips the file
needs() { available "$@" || skip "$FOUND"; }

# needs_etcd OLDEST: later labs run at least this patch release, unless the caller has chosen a version
needs_etcd() { [ -n "${ETCD_RUNBOOKS_ETCD-}" ] || { needs etcd "$1" && export ETCD_RUNBOOKS_ETCD=$FOUND; }; }

# needs_package NAME PROGRAM PACKAGE…: puts these packages of conda-forge on the PATH, or skips the test
needs_package() {
  local prefix=${ETCD_RUNBOOKS_CACHE:-$HOME/.cache/etcd-runbooks}/programs/$1
  if [ ! -x "$prefix/bin/$2" ]; then
    command -v micromamba || skip "needs micromamba, to install $3 from conda-forge"
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "${@:3}" || skip "needs $3 from conda-forge"
  fi
  export PATH=$prefix/bin:$PATH
}

KUBERNETES_VERSION=1.34.3
needs_kubernetes() { needs_package kubernetes-$KUBERNETES_VERSION kubectl kubernetes-{server,client}=$KUBERNETES_VERSION; }

# Debian's build has no S3 server.
needs_rclone() { needs_package rclone rclone 'rclone>=1.65'; }

# on HOST COMMAND…: runs over ssh as the inventory's user, or as root if sudo needs a password. Preserves the arguments and the exit code.
on() {
  local host=$1
  shift
  ssh -F "$LAB_KEYS/config" "$host" "${*@Q}"
}

# Prints the number of logins that sshd has accepted on these hosts.
logins() {
  local host
  for host; do
    as_root "$host" sh -c 'journalctl --sync && journalctl -o cat -t sshd -t sshd-session'
  done | grep -c '^Accepted '
}

# as_root HOST COMMAND…: runs without ssh or the network.
as_root() {
  local host=$1
  shift
  lab enter --name "$LAB" "$host" -- "$@"
}

# fault kill|start|restart|partition|heal HOST [--peers]
fault() { lab "$1" --name "$LAB" "${@:2}"; }

# runbook NAME [FLAG…]: runbook 04-cluster --dry-run
runbook() {
  "$ROOT/bin/zx" "$ROOT/runbooks/$1.ts" --hosts "$INVENTORY" ${SUDO_PASSWORD:+--sudo-password-fd 7} "${@:2}" 7<<<"${SUDO_PASSWORD-}"
}

# printed PATTERN: prints the commands in $output that start with this pattern.
# shellcheck disable=SC2154 # set by run
printed() { sed -E 's/^ *(next|Next:)? +//' <<<"$output" | grep -E "^$1"; }

# follow PATTERN: runs these commands as they are printed. Fails if there is none.
follow() {
  local commands
  commands=$(printed "$1") && bash -ec "$commands" </dev/null
}

# forget_cluster: removes this machine's record of the lab's cluster, for tests that bootstrap it again.
forget_cluster() { rm -rf "${ROOT:?}/test/lab/backups/${LAB:?}" "$ROOT/test/lab/pki/$LAB/bootstrapped"; }

# address HOST: prints its address in the inventory.
address() { awk -v host="$1:" '$1 == host { print $2; exit }' "$INVENTORY"; }

# eventually SECONDS COMMAND…: retries until the command succeeds. Prints its last output after a timeout.
eventually() {
  local until=$((SECONDS + $1)) said
  shift
  until said=$("$@" 2>&1); do
    if [ $SECONDS -ge $until ]; then
      printf 'still not: %s\n%s\n' "$*" "$said"
      return 1
    fi
    sleep 0.2
  done
}
