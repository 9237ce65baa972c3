#!/bin/bash
# Packs what a release stores for a client's nodes and for the nightly jobs into VERSION-nodes.tar.xz.
# lb1 is the node, and lb2 runs the jobs. A revocation is killed during its first delivery.
# shellcheck disable=SC1091,SC2154 # the helpers of the end-to-end tests, and the variables of release.bash
set -euo pipefail
. "$(dirname "$0")/release.bash"

lab_up stored --lbs 2
cd "$work/etcd"
mkdir keys && cp -a "$LAB_KEYS" keys/
install -m 644 "$INVENTORY" hosts.yaml
sed -i '/^    loadBalancers:/d; /^      lb[12]:/d' hosts.yaml

# The user billing owns the directory, so root does not write there. The check fails during a delivery, while /run/hold exists.
on lb1 useradd -m billing
shared=/var/lib/etcd-runbooks/kept/client-stored-billing/.shared
cat >>hosts.yaml <<END
    access:
      billing:
        write: /billing/
        httpGateway: true
        nodes: [$(address lb1)]
        directory: /home/billing/etcd
        owner: billing
        check: test ! -e /run/hold || test ! -e $shared
jobs: { command: cat, window: 23:00-01:00 }
END
apply all --yes
NODE='cd / && find home/billing/etcd var/lib/etcd-runbooks'
FIND=$NODE copy_host lb1 delivered

on lb2 sh -c 'apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y libatomic1 >/dev/null'
on lb2 install /dev/stdin /usr/local/bin/node <"$(command -v node)"
tar -c -C "$work" release etcd | on lb2 tar -x -C /srv
on lb2 sh -c 'cd /srv/etcd && /srv/release/bin/zx runbooks/20-jobs.ts'
FIND='cd / && find etc/systemd/system/etcd-* etc/etcd-job-failed.sh' copy_host lb2 jobs

on lb1 touch /run/hold
"${ZX[@]}" runbooks/13-client-access.ts --revoke billing --yes </dev/null &
eventually 120 on lb1 grep -q billing.key $shared
eventually 30 on lb1 sh -c "! cmp -s /home/billing/etcd/billing.key ${shared%/*}/home/billing/etcd/billing.key"
kill -KILL $!
FIND=$NODE copy_host lb1 killed
for host in etcd{1,2,3}; do copy_host "$host"; done
cp -a . ../operator
rm -r ../operator/{keys,.runs}
date -u +%FT%TZ >../time

tar -cJf "$ROOT/test/stored/$version-nodes.tar.xz" -C .. --owner=0 --group=0 operator hosts time
echo "Wrote test/stored/$version-nodes.tar.xz"
