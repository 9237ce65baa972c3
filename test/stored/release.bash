# Unpacks the release of the commit in $1, and has the helpers that record its files.
# shellcheck disable=SC1091,SC2034 # the helpers of the end-to-end tests; the recorders use these variables

[ $# = 1 ] || { echo 'usage: npm run stored -- COMMIT' >&2 && exit 2; }
. "$(dirname "$0")/../e2e/cluster/lab.bash"

work=$(mktemp -d)
trap 'lab_down; rm -rf "$work"' EXIT
mkdir -m 700 "$work"/{release,etcd,etcd/secrets,hosts,events}
git -C "$ROOT" archive "$1" | tar -x -C "$work/release"
install -D "$ROOT/test/stored/events.ts" "$work/release/test/stored/events.ts"
(cd "$work/release" && npm ci --omit=dev --no-audit --loglevel=error)
version=$(node -p "require('$work/release/package.json').version")

# A run stores the operator's host name and paths, so it gets neutral ones.
ZX=(unshare --mount --uts sh -c "hostname operator && mount --bind $work /srv && cd /srv/etcd && exec \"\$@\"" - /srv/release/bin/zx)
apply() { "${ZX[@]}" "runbooks/$1.ts" "${@:2}" </dev/null; }
# Releases differ in the runbooks that ask for the cluster's name, and each refuses an option that it does not need.
confirmed() {
  if [[ $(apply "$1" --help) == *--confirm-cluster* ]]; then apply "$@" --yes --confirm-cluster stored; else apply "$@" --yes; fi
}
remove_from_inventory() { sed -i "/^      $1:/d" hosts.yaml; }

# All that the runbooks write on a host, except binaries and the inside of data directories.
FIND="cd / && shopt -s nullglob && find etc/etcd* etc/hosts etc/haprox[y]/{etcd,haproxy.cfg} etc/*.d/etcd* \
  etc/systemd/system/{etcd,haproxy}* opt/etc[d]/{bin,libexec} var/backups/etc[d] var/lib/etcd* -path '*.etcd*/*/*/*' -prune -o"
copy_host() { # HOST [FOLDER]
  local to=../hosts/${2-$1}
  mkdir "$to"
  on "$1" bash -c "$FIND -printf '%y %#m %u %g %Ts /%p %l\n'" >"$to.list"
  on "$1" bash -c "$FIND -print | tar -c --no-recursion -T -" | tar -x -C "$to"
}
