#!/usr/bin/env bats
# Follows docs/team.md with two clones, a and b. The host lb2 stores the restic repositories, and is not in the cluster.
# The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-team --lbs 2
  export TEAM=$BATS_FILE_TMPDIR GIT_{AUTHOR,COMMITTER}_{NAME,EMAIL}=operator
  cd "$TEAM" || return
  git init -q --bare -b main origin
  git init -q -b main a
  cd a || return
  git remote add origin ../origin
  mkdir -m 700 secrets
  echo '*' >secrets/.gitignore
  (umask 077 && openssl rand -hex 32 >secrets/restic && openssl rand -hex 32 >secrets/restic-pki)
  ssh-keygen -q -t ed25519 -N '' -f secrets/sftp
  ssh-keyscan -t ed25519 "$(address lb2)" >secrets/known_hosts
  on lb2 sh -c 'useradd -m -p "*" store && mkdir ~store/.ssh && cat >~store/.ssh/authorized_keys' <secrets/sftp.pub
  sed "/^      lb2:/d; s|File: keys/|File: $ROOT/test/lab/keys/|" "$INVENTORY" >hosts.yaml
  cat >>hosts.yaml <<END
    backup:
      schedule: yearly
      elsewhere:
        repository: sftp:store@$(address lb2):etcd
        passwordFile: secrets/restic
        identityFile: secrets/sftp
        knownHostsFile: secrets/known_hosts
        pki: { repository: sftp:store@$(address lb2):pki, passwordFile: secrets/restic-pki }
END
  INVENTORY=hosts.yaml without_authentication as a all --yes
  push a
  git clone -q "$TEAM/origin" "$TEAM/b"
  cp -a secrets "$TEAM/b"
}

teardown_file() { lab_down; }

# as CLONE RUNBOOK [FLAG…]
as() { (cd "$TEAM/$1" && "$ROOT/bin/zx" "runbooks/$2.ts" "${@:3}" </dev/null); }
push() { git -C "$TEAM/$1" add -A && git -C "$TEAM/$1" commit -qm change && git -C "$TEAM/$1" push -qu origin main; }
update() { git -C "$TEAM/$1" pull -q && as "$1" 05-pki --fetch; }
edit() { sed -i "$2" "$TEAM/$1/hosts.yaml"; }

# accepts CERTIFICATE KEY: etcd1 answers this client
accepts() { curl -fsSk --cert "$1" --key "$2" "https://$(address etcd1):2379/version"; }

@test 'H2: a second clone gets pki/ from restic, and git takes no secret and no data' {
  update b
  cmp "$TEAM"/{a,b}/pki/"$LAB"/client-ca.key
  as b all --dry-run
  as b 08-backup --now
  for clone in a b; do [ "$(git -C "$TEAM/$clone" ls-files --cached --others --exclude-standard)" = hosts.yaml ]; done
}

@test 'H3: a member chooses no name in its certificate, and no host for a login' {
  on etcd3 sh -c 'cp -p /etc/etcd/etcd.yaml /etc/etcd/ssl/member-serials /root'
  on etcd3 sh -c "echo 'x-advertise-client-urls: https://login.example.com:1,https://*.example.com:1' >>/etc/etcd/etcd.yaml"
  as a 05-pki
  run -0 on etcd3 openssl x509 -noout -ext subjectAltName -in /etc/etcd/ssl/server/tls.crt
  [[ $output == *etcd3* && $output != *example.com* ]]
  on etcd3 sh -c "cp -p /root/etcd.yaml /etc/etcd && echo 'etcd9 $(address lb2) 0123456789ABCDEF' >>/etc/etcd/ssl/member-serials"
  before=$(logins lb2)
  run ! as a 11-members --yes
  [[ $output == *"$(address lb2)"*--confirm-cluster* ]]
  [ "$(logins lb2)" = "$before" ]
  on etcd3 cp -p /root/member-serials /etc/etcd/ssl
}

@test 'no key and no password of a client defeats authentication, and status reports when it is off' {
  ctl etcd1 put x 'permission denied'
  ctl etcd1 user add root:mine
  ctl etcd1 user grant-role root root
  edit a '/^    members:$/i\    access: { crm: /crm/, shop: /shop/ }'
  run -1 as a status
  [[ $output == *'Authentication is off'*13-client-access* ]]
  as a 13-client-access --yes
  push a
  [[ $(ctl etcd1 auth status) == *'Status: true'* ]]
  run ! ctl etcd1 --user root:mine get x
  [[ $output == *'authentication failed'* ]]
}

@test 'H2: a client that one clone added is revoked from the other clone' {
  crm=("$TEAM/a/pki/$LAB"/access/crm/crm.{crt,key})
  git -C "$TEAM/b" pull -q
  edit b 's|crm: /crm/, ||'
  run -5 as b 13-client-access --yes
  [[ $output == *'is older than the cluster'*'05-pki.ts --fetch'* ]]
  accepts "${crm[@]}"
  update b
  as b 13-client-access --yes --confirm-cluster "$LAB"
  push b
  run ! accepts "${crm[@]}"
  accepts "$TEAM/a/pki/$LAB"/access/shop/shop.{crt,key}
}

@test 'H2: an old pki/ does not undo the rotation of a CA' {
  update a
  as a 12-rotate-certificates --ca client --yes
  before=$(pids && each cat /etc/etcd/ssl/client-ca.crt)
  for name in 05-pki all; do run -5 as b $name --yes; done
  [ "$(pids && each cat /etc/etcd/ssl/client-ca.crt)" = "$before" ]
  update b
  as b all --dry-run
}

@test 'H3: a load balancer that leaves the inventory loses its access' {
  check=$BATS_TEST_TMPDIR/check.pem
  on lb1 cat /etc/haproxy/etcd/check/tls.pem >"$check"
  accepts "$check" "$check"
  edit b '/loadBalancers:/,+1d'
  run -10 as b all --dry-run --verbose
  as b all --yes --confirm-cluster "$LAB"
  run ! accepts "$check" "$check"
  all_serve
}

@test 'a restore from the second clone switches authentication on again' {
  run -0 as b 09-restore --snapshot "$(echo "$TEAM/b/backups/$LAB"/*.db)" --confirm-cluster "$LAB"
  [[ $output == *'Switch authentication on'* ]]
  [[ $(ctl etcd1 auth status) == *'Status: true'* ]]
}
