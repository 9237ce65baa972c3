#!/bin/sh
# Renews the certificates that are in the last third of their lifetime. Without --yes, no member restarts.
set -eu
cd "$(dirname "$0")/.."
run() { bin/zx "$@" --cluster all --hosts /srv/etcd/hosts.yaml; }

if run runbooks/05-pki.ts --dry-run; then exit; fi

# HAProxy needs a reload for its new certificate, even if another cluster has failed.
code=0
run runbooks/05-pki.ts --wait 30m || code=$?
run runbooks/07-haproxy.ts --wait 30m || code=$?
exit "$code"
