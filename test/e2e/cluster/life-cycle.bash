# The life of a foreign cluster with these runbooks. Load after lab.bash, checks.bash and unmanaged.bash.

# found SHAPE MEMBERS [LAB_FLAG…]: sets up the shape on a new lab, writes a client's keys, and changes to an empty directory
found() {
  lab_up "e2e-${1//_/-}" --members "$2" --lbs 0 "${@:3}"
  THEIRS=$BATS_TEST_TMPDIR/theirs THEIR_HOSTS=$(seq -f etcd%g -s ' ' "$2") HOST_COUNT=$2 LAB_INVENTORY=$INVENTORY
  # The member that the checks ask.
  ASKED=etcd1
  mkdir "$THEIRS" "$BATS_TEST_TMPDIR/operator"
  "$1"
  eventually 60 on etcd1 "${CTL[@]}" put /client/first precious
  on etcd1 "${CTL[@]}" put /client/second 'two words'
  KEYS=$(on etcd1 "${CTL[@]}" get --prefix /client/)
  FIRST=$(address etcd1) INVENTORY=$BATS_TEST_TMPDIR/operator/hosts.yaml
  use_lab_ssh
  cd "$BATS_TEST_TMPDIR/operator" || return
}

# Clusters of one or two members have no quorum to spare.
downtime() { [ "$(sed -n '/^    members:/,/^    [^ ]/p' "$INVENTORY" | grep -c '^      [^ ]')" -ge 3 ] || echo --allow-downtime; }

cluster_name() { sed -n 's/^  \([^ #]*\):$/\1/p' "$INVENTORY"; }

managed_etcdctl() { on "$ASKED" sh -lc 'exec etcdctls "$@"' sh "$@"; }

has_adopted_certificates() { [ -d "pki/$(cluster_name)/adopted" ]; }

keys_survive() { [ "$(managed_etcdctl get --prefix /client/)" = "$KEYS" ]; }

# Writes the inventory. Its output stays in $output.
read_cluster() {
  run -0 runbook 17-adopt --from "$FIRST" --yes
  use_lab_mirror "$LAB_INVENTORY"
}

# shellcheck disable=SC2046 # one flag or none
adopt() {
  [ -e "$INVENTORY" ] || read_cluster
  run -10 runbook 17-adopt --dry-run $(downtime)
  run -0 runbook 17-adopt --yes $(downtime)
  [ "$(on etcd1 "${CTL[@]}" get --prefix /client/)" = "$KEYS" ]
}

# refuses TEXT: the dry run is refused with this text
refuses() {
  [ -e "$INVENTORY" ] || read_cluster
  # shellcheck disable=SC2046 # one flag or none
  run -5 runbook 17-adopt --dry-run $(downtime)
  [[ $output == *"$1"* ]]
}

# Boots one more host, and sets NEW_ADDRESS.
add_host() {
  lab up --name "$LAB" --members $((++HOST_COUNT))
  NEW_ADDRESS=$(INVENTORY=$LAB_INVENTORY address "etcd$HOST_COUNT")
  [ ! -d "$THEIRS/repository" ] || offer_package "etcd$HOST_COUNT"
}

# With adopted certificates, the old CAs issue those of the new member. It gets loopback only if the others have it.
list_new_member() {
  add_host
  local name=new$HOST_COUNT peer_ca=ca folder loopback
  folder=pki/$(cluster_name)/adopted
  sed -i "s/^    members:\$/&\n      $name: $NEW_ADDRESS/" "$INVENTORY"
  if has_adopted_certificates; then
    [ ! -e "$THEIRS/peer-ca.pem" ] || peer_ca=peer-ca
    loopback=$(cat "$folder"/*-server.pem | openssl x509 -noout -ext subjectAltName | grep -oF 127.0.0.1) || :
    issue "$name-server" "$name" "IP:$NEW_ADDRESS${loopback:+,IP:$loopback}"
    CA=$peer_ca issue "$name-peer" "$name" "IP:$NEW_ADDRESS"
    cp "$THEIRS/$name"-* "$folder"
  fi
}

# The steps of "Addresses" in docs/coming-from.md.
open_peer_port() {
  sed -i '/peerAddress: 127.0.0.1/d' "$INVENTORY"
  run -0 runbook 04-cluster --yes --allow-downtime --confirm-cluster "$(cluster_name)"
}

add_member() {
  ! grep -q 'peerAddress: 127.0.0.1' "$INVENTORY" || open_peer_port
  list_new_member
  run -0 runbook 11-members --yes --allow-downtime
  ASKED=etcd$HOST_COUNT keys_survive
}

# plan_move SETTING: writes an inventory with one new machine, and this line under etcd.config
plan_move() {
  add_host
  sed "/^      etcd1:/d; s,: keys/,: $ROOT/test/lab/keys/,; s/^    etcd:\$/&\n      config:\n        $1/" "$LAB_INVENTORY" >"$INVENTORY"
  echo '    pki: { guardPeers: false }' >>"$INVENTORY"
  ASKED=etcd2 OLD=http://$FIRST:2379
}

# The steps of "Finish the move" in docs/coming-from.md.
move() {
  run -0 runbook 16-move --from "$OLD" --yes
  run -0 runbook 11-members --yes --allow-downtime --confirm-cluster "$LAB"
  on etcd1 sh -c 'systemctl stop container || :'
  sed -i /guardPeers/d "$INVENTORY"
}

# Everything after the adoption or the move.
# shellcheck disable=SC2046 # one flag or none
operate() {
  # The first run schedules backups. It restarts etcd only to migrate plain http to TLS.
  local before
  before=$(on "$ASKED" systemctl show -p MainPID etcd)
  run -0 runbook all --yes $(downtime)
  ! has_adopted_certificates || [ "$(on "$ASKED" systemctl show -p MainPID etcd)" = "$before" ]
  unchanged all

  sed -i 's/^      config:$/&\n        max-txn-ops: 256/' "$INVENTORY"
  run -0 runbook 04-cluster --yes $(downtime)
  on "$ASKED" grep -q 'max-txn-ops: 256' /etc/etcd/etcd.yaml

  run -0 runbook 08-backup --now
  run -0 runbook 14-maintenance --yes $(downtime)
  add_member

  managed_etcdctl del /client/first
  run -0 runbook 09-restore --snapshot "$(find backups -name '*.db' | sort | tail -n 1)" --yes --confirm-cluster "$(cluster_name)"
  keys_survive
  run -1 runbook status
  # The old clients have no users, so the operator keeps authentication off.
  [[ $output == *'✗ Authentication is off'* ]]
  echo '    authentication: false' >>"$INVENTORY"
  run -0 runbook status
  # An adopted cluster keeps its CA, even if peers and clients share it. No other warning may remain.
  [[ $output == *Healthy* || $output == *'(CIS 2.7)'*'nothing urgent'* ]]
  [ "$(grep '^  !' <<<"$output" | grep -cv 'CIS 2.7')" = 0 ]
  # A client with TLS keeps its certificate and its endpoint.
  ! has_adopted_certificates || [ "$(on etcd1 "${CTL[@]}" get --prefix /client/)" = "$KEYS" ]
}
