# The plain client `shop`, on two other machines and on a member. Needs lab.bash, checks.bash and plain-client.bash.

NODES=(lb1 lb2 etcd1)
FILES=/etc/shop/etcd

address() { awk -v host="$1:" '$1 == host { print $2; exit }' "$LAB_KEYS/machines"; }

# start_shop: sets up three members without authentication. The load balancers of the lab become nodes
start_shop() {
  export FOLDER=$ROOT/test/lab/pki/$LAB/access/shop
  cp "$INVENTORY" "$LAB_KEYS/machines"
  sed -i '/^      etcd4:/d; /^    loadBalancers:/d; /^      lb[12]:/d; s/user: admin/user: root/' "$INVENTORY"
  # Unlike a real client, etcdctl logs in for each write. The usual cost of that would fill a core.
  sed -i '/^    etcd:$/a\      config: { bcrypt-cost: 4 }' "$INVENTORY"
  without_authentication runbook all --yes --confirm-cluster "$LAB"
  for node in "${NODES[@]}"; do
    on "$node" sh -ec 'mkdir -p /etc/shop /etc/systemd/system/shop.service.d; cd /etc/shop; touch start check
      printf "[Service]\nExecStartPre=+/bin/sh /etc/shop/start\n" >/etc/systemd/system/shop.service.d/start.conf'
    start_plain_client "$node" shop
  done
}

# client [SED_SCRIPT]: lists the client in the inventory
client() {
  sed -i '/^    access:/d' "$INVENTORY"
  echo "    access: { $(plain_client shop "${NODES[@]}" | sed "s,/works,& \&\& sh /etc/shop/check,; ${1-}") }" >>"$INVENTORY"
}
with_password() { client "s/write:/httpGateway: true, &/; ${1-}"; }

# hook NODE start|check COMMAND
hook() { on "$1" tee "/etc/shop/$2" <<<"$3" >/dev/null; }
remove_hooks() { for node in "${NODES[@]}"; do on "$node" truncate -s 0 /etc/shop/{start,check} || :; done; }

state_of() { on "$1" sh -c "systemctl show -p MainPID shop; find $FILES -type f -printf '%p %i %u %m\n' | sort"; }
states() { for node in "${NODES[@]}"; do state_of "$node"; done; }
has_certificate() { on "$1" cat $FILES/shop.crt | cmp - "${2-$FOLDER/shop.crt}"; }

# works NODE…: the process has loaded the current folder, and writes with it
works() {
  local node
  for node; do
    on "$node" sh -c 'cd /run/shop/etcd && cat ca.crt shop.crt shop.key && grep -o ENDPOINTS=.* etcdctl.env' |
      cmp - <(cd "$FOLDER" && cat ca.crt shop.crt shop.key && grep -o 'ENDPOINTS=.*' etcdctl.env) || return
    on "$node" rm -f /run/shop/works
    eventually 60 on "$node" test -e /run/shop/works || return
  done
}
all_work() {
  works "${NODES[@]}"
  for node in "${NODES[@]}"; do [ -z "$(on "$node" find /var/lib/etcd-runbooks/kept -mindepth 1)" ]; done
}

watch_gaps() { for node in "${NODES[@]}"; do forget_writes "$node" shop; done; }

# kept_writing NODE…: since watch_gaps, no node has been without a write for more than 3 s
kept_writing() {
  local node gaps
  gaps=$(for node; do longest_gap "$node" shop; done)
  echo "# longest gaps on $*: $(xargs <<<"$gaps") ms, at a load of $(cut -d ' ' -f 1 /proc/loadavg)" >&3
  [ "$(sort -n <<<"$gaps" | tail -n 1)" -le 3000 ]
}

due() { shorten_client shop 1800000; }

# is_accepted FOLDER: etcd accepts the credentials in this copy of the folder
is_accepted() {
  tar -C "$1" -c . | on etcd1 bash -c 'cd "$(mktemp -dp /root)" && tar -x && . ./etcdctl.env && etcdctl get /shop/x; code=$?; rm -r "$PWD"; exit $code'
}

# with_new_certificate NODE start|check COMMAND: a hook that does nothing while the node has its present certificate
with_new_certificate() {
  on "$1" cp $FILES/shop.crt /etc/shop/pinned
  hook "$1" "$2" "cmp -s /etc/shop/pinned $FILES/shop.crt || { $3; }"
}
