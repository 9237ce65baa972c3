#!/bin/sh
# install-package.sh tarball|git DIRECTORY installs the working tree with npm into a new project.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
mkdir -p "$2"
cd "$2"

case $1 in
  tarball) url=$source/$(npm pack --silent --pack-destination "$source" "$root") ;;
  git)
    git init -q "$source"
    git -C "$source" --work-tree "$root" add -A
    git -C "$source" -c user.name=test -c user.email=test@example.com commit -qm 'Add the runbooks'
    url=git+file://$source#$(git -C "$source" rev-parse HEAD)
    ;;
esac

echo '{ "private": true, "type": "module" }' >package.json
echo allow-git=root >.npmrc
# With these copies, npm needs no registry. It removes each package that the runbooks do not declare.
(cd "$root" && npm ls --omit=dev --all --parseable | sed -n 's,.*/node_modules/,node_modules/,p' | tar -c node_modules/.bin -T -) | tar -x
find node_modules/.bin -xtype l -delete
npm install --offline --ignore-scripts --no-audit --no-fund --loglevel=error "$url"
