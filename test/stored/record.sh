#!/bin/bash
# `npm run stored -- COMMIT`: operates a lab with the code of that release, and packs what it has stored into VERSION.tar.xz.
# shellcheck disable=SC1091,SC2154 # the helpers of the end-to-end tests, and the variables of release.bash
set -euo pipefail
. "$(dirname "$0")/release.bash"
. "$ROOT/test/e2e/clients/patroni.bash"
. "$ROOT/test/e2e/clients/patroni-on-members.bash"

echo "Recording $version"
lab_up stored --members 4 --lbs 2
cd "$work/etcd"

# lb2 stores the restic repositories.
store=sftp:store@$(address lb2)
(umask 077 && openssl rand -hex 16 >secrets/restic && openssl rand -hex 16 >secrets/restic-pki)
ssh-keygen -q -t ed25519 -N '' -C '' -f secrets/sftp
ssh-keyscan -t ed25519 "$(address lb2)" >secrets/known_hosts
on lb2 sh -c 'useradd -m -p "*" store && mkdir ~store/.ssh && cat >~store/.ssh/authorized_keys' <secrets/sftp.pub
mkdir keys && cp -a "$LAB_KEYS" keys/
install -m 644 "$INVENTORY" hosts.yaml
remove_from_inventory lb2
cat >>hosts.yaml <<END
    pki: { leafDays: 365 }
    access:
      billing: /billing/
      reports: { write: [/reports/], httpGateway: true }
      pg: { patroni: /service/ }
      leaver: /leaver/
    backup:
      schedule: yearly
      elsewhere:
        repository: $store:etcd
        passwordFile: secrets/restic
        identityFile: secrets/sftp
        knownHostsFile: secrets/known_hosts
        pki: { repository: $store:pki, passwordFile: secrets/restic-pki }
END

apply all --yes
apply 13-client-access --yes
remove_from_inventory leaver
confirmed 13-client-access
remove_from_inventory etcd4
confirmed 11-members
apply 12-rotate-certificates --ca peer --yes
apply 08-backup --now
apply 09-restore --snapshot latest --confirm-cluster stored
confirmed 13-client-access
[[ $(apply 13-client-access --help) != *--new-password* ]] || apply 13-client-access --new-password reports --yes
apply all --yes

for host in etcd{1,2,3,4} lb1; do copy_host "$host"; done
on lb2 tar -c -C /home/store --transform 's,^,restic/,' etcd pki | tar -x -C ..
cp -a . ../operator
rm -r ../operator/{keys,.runs}
date -u +%FT%TZ >../time

cp ../release/docs/events.md ../events
for mode in dry-run yes; do
  "${ZX[@]}" /srv/release/test/stored/events.ts --json "--$mode" >"../events/$mode.jsonl" || [ $? = 10 ]
done

# Patroni gets its nodes only now, so that most tests need no simulation of it.
NET=$(address etcd1 | cut -d. -f1-3) install_patroni
sed -i "s|^      pg: {|& nodes: [$(address etcd1), $(address etcd2)],|" hosts.yaml
apply 13-client-access --yes || [ $? = 5 ]
on_nodes install -o postgres -m 600 /dev/stdin /etc/patroni/patroni.yml <pki/stored/access/pg/patroni.yml
BATS_FILE_TMPDIR=$work start_nodes
apply 13-client-access --yes
FIND='cd / && find etc/patroni var/lib/etcd-runbooks' copy_host etcd2 node

"${ZX[@]}" runbooks/09-restore.ts --snapshot latest --again --confirm-cluster stored </dev/null &
eventually 120 on etcd1 test -e /var/lib/etcd/etcd1.etcd.restoring
kill -KILL $!
on etcd1 cat /var/lib/etcd/etcd1.etcd.restoring >../killed-restore

tar -cJf "$ROOT/test/stored/$version.tar.xz" -C .. --owner=0 --group=0 operator hosts restic events killed-restore time
echo "Wrote test/stored/$version.tar.xz"
lab_down
"$ROOT/test/stored/record-nodes.sh" "$1"
