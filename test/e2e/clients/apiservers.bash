# Three kube-apiservers that share their CA and their certificate with etcd, as with kubeasz. Load after unmanaged.bash.
# Each is a unit: of the user kube on etcd2, and of root on the other nodes. kubelet.bash has static pods.

NODES=(etcd1 etcd2 lb1)
UNIT=/etc/systemd/system/kube-apiserver.service
SHARED=/etc/kubernetes/ssl
CONFIGMAPS=/api/v1/namespaces/default/configmaps

on_nodes() { for node in "${NODES[@]}"; do on "$node" "$@" || return; done; }

# api NODE PATH [CURL_FLAG…]: sends a request as the admin of Kubernetes
api() {
  curl -fsS -m 20 --noproxy '*' --cacert "$THEIRS/ca.pem" --cert "$THEIRS/admin.pem" --key "$THEIRS/admin-key.pem" \
    "https://$(address "$1"):6443$2" "${@:3}"
}

# create NODE NAME
create() { api "$1" $CONFIGMAPS -o /dev/null -H 'Content-Type: application/json' -d "{\"metadata\":{\"name\":\"$2\"}}"; }

start_apiserver() {
  local user=root
  [ "$1" != etcd2 ] || user=kube
  on "$1" install /dev/stdin /usr/local/bin/kube-apiserver <"$(command -v kube-apiserver)"
  give "$1" $SHARED ca.pem kubernetes.pem kubernetes-key.pem
  [ "$1" != etcd2 ] || on "$1" sh -ec "useradd --system kube; chown kube $SHARED/kubernetes-key.pem"
  write "$1" $UNIT <<END
[Service]
Type=notify
User=$user
ExecStart=/usr/local/bin/kube-apiserver \\
  --etcd-servers=$(joined https://ADDRESS:2379) \\
  --etcd-cafile=$SHARED/ca.pem \\
  --etcd-certfile $SHARED/kubernetes.pem \\
  --etcd-keyfile $SHARED/kubernetes-key.pem \\
  --etcd-prefix=/production \\
  --advertise-address=$(address "$1") --service-cluster-ip-range=10.96.0.0/24 \\
  --anonymous-auth=false --authorization-mode=RBAC --client-ca-file=$SHARED/ca.pem \\
  --tls-cert-file=$SHARED/kubernetes.pem --tls-private-key-file=$SHARED/kubernetes-key.pem \\
  --kubelet-client-certificate=$SHARED/kubernetes.pem --kubelet-client-key=$SHARED/kubernetes-key.pem \\
  --service-account-issuer=https://kubernetes.default.svc \\
  --service-account-key-file=$SHARED/kubernetes.pem --service-account-signing-key-file=$SHARED/kubernetes-key.pem
TimeoutStartSec=5min
Restart=always
RestartSec=10
END
  on "$1" systemctl start kube-apiserver --no-block
}

start_apiservers() {
  issue kubernetes kubernetes "$(for node in "${NODES[@]}"; do echo "IP:$(address "$node")"; done | paste -sd ,)"
  issue admin /O=system:masters/CN=admin '' clientAuth
  for node in "${NODES[@]}"; do start_apiserver "$node"; done
  for node in "${NODES[@]}"; do eventually 300 api "$node" /readyz; done
  eventually 60 create etcd1 old
  echo old >"$THEIRS/acknowledged"
}

# Reads the oldest object and creates a new object, each second. Like a load balancer, it tries each node.
start_writer() {
  local name
  : >"$THEIRS/outages"
  touch "$THEIRS/writing"
  while [ -e "$THEIRS/writing" ] && sleep 1; do
    for node in "${NODES[@]}"; do
      name=object-$SRANDOM
      api "$node" $CONFIGMAPS/old -o /dev/null && create "$node" "$name" && echo "$name" >>"$THEIRS/acknowledged" && continue 2
    done
    date >>"$THEIRS/outages"
  done >"$THEIRS/writer.log" 2>&1 3>&- &
  WRITER=$!
}
stop_writer() { rm -f "$THEIRS/writing" && wait "$WRITER"; }

# The writer has always found a node, and each node has every acknowledged object.
has_always_served() {
  local acknowledged
  [ ! -s "$THEIRS/outages" ] || { cat "$THEIRS"/{outages,writer.log} && return 1; }
  acknowledged=$(sort "$THEIRS/acknowledged")
  for node in "${NODES[@]}"; do
    create "$node" "object-$SRANDOM" || return
    api "$node" $CONFIGMAPS | jq -r '.items[].metadata.name' | sort | comm -13 - <(echo "$acknowledged") | (! grep .) || return
  done
}

# set_flags FLAG…: does what the operator does, on one node at a time
set_flags() {
  for node in "${NODES[@]}"; do
    for flag; do on "$node" sed -i "s|${flag%%=*}[= ][^ ]*|$flag|" $UNIT; done
    on "$node" sh -ec 'systemctl daemon-reload; systemctl restart kube-apiserver'
    eventually 300 api "$node" /readyz
  done
}

# login_status CERTIFICATE KEY: prints the distinct HTTP statuses of the nodes
login_status() {
  for node in "${NODES[@]}"; do
    curl -s -m 20 --noproxy '*' --cacert "$THEIRS/ca.pem" --cert "$1" --key "$2" -o /dev/null -w '%{http_code}\n' \
      "https://$(address "$node"):6443/api"
  done | sort -u
}
