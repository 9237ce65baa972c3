#!/bin/sh
# Upgrades the first ring that needs it. A ring is a value for --cluster, such as shop,billing.
set -eu
cd "$(dirname "$0")/.."
# This file is in jobs/ of your repository, or in examples/ of a clone of the runbooks.
if [ -e bin/etcd-runbooks ]; then runbooks=bin/etcd-runbooks; else runbooks=node_modules/.bin/etcd-runbooks; fi
run() { "$runbooks" "$1" --hosts /srv/etcd/hosts.yaml --cluster "$ring" ${2+"$2"}; }
for ring in test small all; do
  code=0
  run 10-upgrade --dry-run || code=$?
  case $code in
    0) run status ;;
    10) run 10-upgrade --yes; exit ;;
    *) exit "$code" ;;
  esac
done
