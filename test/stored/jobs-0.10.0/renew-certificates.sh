#!/bin/sh
# Renews the certificates that are in the last third of their lifetime. Without --yes, no member restarts.
# Clients with `nodes` get their new files in the same run.
set -eu
cd "$(dirname "$0")/.."
# This file is in jobs/ of your repository, or in examples/ of a clone of the runbooks.
if [ -e bin/zx ]; then zx=bin/zx; else zx=node_modules/.bin/zx; fi
run() { "$zx" "$@" --cluster all --hosts /srv/etcd/hosts.yaml; }

run runbooks/05-pki.ts --dry-run || run runbooks/05-pki.ts --wait 30m
