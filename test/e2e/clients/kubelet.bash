# Control plane nodes with a real kubelet, containerd and kubeadm's own files, and a client that writes. Load after production.bash.
# The nodes are the machines 101 to 103. The last has kubespray's paths. The kubelets are standalone: they run only static pods.

FOLDER=pki/main/access/kubernetes
MANIFEST=/etc/kubernetes/manifests/kube-apiserver.yaml
OBJECTS=/api/v1/namespaces/default/configmaps
KUBESPRAY_NODE=103
KUBERNETES_VERSION=1.34.3

# Exports the directories of the programs, or skips the file.
needs_kubelet() {
  local cache=${ETCD_RUNBOOKS_CACHE:-$HOME/.cache/etcd-runbooks} prefix
  prefix=$cache/programs/kubernetes-$KUBERNETES_VERSION
  if [ ! -x "$prefix/bin/kubelet" ]; then
    command -v micromamba || skip "needs micromamba, to install conda-forge's kubernetes-server"
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge kubernetes-server=$KUBERNETES_VERSION ||
      skip "needs kubernetes-server $KUBERNETES_VERSION from conda-forge"
  fi
  export KUBERNETES=$prefix/bin RUNTIME=
  for name in containerd runc jq libjq1 libonig5; do
    prefix=$(cd "$ROOT" && set -o pipefail && node test/lab/programs.ts $name bookworm | tail -n 1) || skip "needs $name from Debian 12"
    RUNTIME+=" ${prefix%/bin/*}"
  done
}

# The machines under `nodes` in the inventory.
nodes() { sed -n 's/^ *nodes: \[\(.*\)\].*/\1/p' "$INVENTORY" | tr , '\n' | cut -d . -f 4; }

install_kubeadm() { at "$1" install /dev/stdin /usr/local/bin/kubeadm <"$KUBERNETES/kubeadm"; }

install_kubelet() {
  local directory
  for directory in $RUNTIME; do
    tar -C "$directory" -c --exclude=./share . | at "$1" tar -x --keep-directory-symlink -C /usr/local
  done
  at "$1" install /dev/stdin /usr/local/bin/kubelet <"$KUBERNETES/kubelet"
  at "$1" install /dev/stdin /root/kube-apiserver <"$KUBERNETES/kube-apiserver"
  at "$1" sh -s v$KUBERNETES_VERSION "$NET.$1" <"$ROOT/test/e2e/clients/kubelet-node.sh"
}

# The folder's kubeadm.yaml, with what each cluster adds to it.
kubeadm_settings() {
  local paths=
  [ "$1" != $KUBESPRAY_NODE ] || paths='s,/etc/kubernetes/pki/etcd,/etc/ssl/etcd/ssl,; s,/etc/kubernetes/pki/apiserver-etcd-client,/etc/ssl/etcd/ssl/kubernetes,'
  sed "$paths" $FOLDER/kubeadm.yaml
  cat <<END
kubernetesVersion: v$KUBERNETES_VERSION
imageRepository: images.example.com
controlPlaneEndpoint: $NET.101:6443
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: { advertiseAddress: $NET.$1 }
END
}

# phase NODE WORD…: of kubeadm init
phase() { at "$1" kubeadm init phase "${@:2}" --config /root/kubeadm.yaml; }

# As after kubeadm join, the later nodes have the CAs of the first, and no super-admin.conf.
start_control_plane() {
  local node
  for node in $(nodes); do
    install_kubelet "$node"
    kubeadm_settings "$node" | at "$node" tee /root/kubeadm.yaml
    [ "$node" = 101 ] || at 101 sh -c 'cd /etc/kubernetes && tar -c pki/ca.* pki/sa.* pki/front-proxy-ca.*' | at "$node" tar -x -C /etc/kubernetes
    phase "$node" certs all
    phase "$node" kubeconfig admin
    phase "$node" control-plane apiserver
    at "$node" cat $MANIFEST >"$CLIENTS/manifest-$node"
  done
  phase 101 kubeconfig super-admin
  at 101 cat /etc/kubernetes/pki/ca.crt >"$CLIENTS/ca.crt"
  at 101 sed -n 's/^ *client-.*-data: //p' /etc/kubernetes/super-admin.conf | base64 -d >"$CLIENTS/admin.pem"
  eventually 300 all_ready
  phase 101 upload-config kubeadm
}

# api NODE PATH [CURL_FLAG…]: sends a request as the admin of Kubernetes
api() {
  curl -fsS -m 10 --noproxy '*' --cacert "$CLIENTS/ca.crt" --cert "$CLIENTS/admin.pem" "https://$NET.$1:6443$2" "${@:3}"
}
# post NODE PATH JSON
post() { api "$1" "$2" -o /dev/null -H 'Content-Type: application/json' -d "$3"; }
create() { post "$1" $OBJECTS "{\"metadata\":{\"name\":\"$2\"}}"; }

all_ready() { for node in $(nodes); do api "$node" /readyz || return; done; }

# Creates an object each second. Like a load balancer, it tries each node.
keep_creating() {
  local name node
  until [ -e "$CLIENTS/stop" ]; do
    sleep 1
    for node in $(nodes); do
      name=object-$SRANDOM
      create "$node" $name && echo $name >>"$CLIENTS/acknowledged" && continue 2
    done
    date >>"$CLIENTS/outages"
  done
}

start_writer() {
  stop_clients
  rm "$CLIENTS/stop"
  : >"$CLIENTS/outages"
  # shellcheck disable=SC2016 # expands in the new shell
  flock -s "$CLIENTS/running" bash -c '. "$0" && keep_creating' "${BASH_SOURCE[0]}" >"$CLIENTS/log" 2>&1 </dev/null 3>&- &
}

has_always_served() { [ ! -s "$CLIENTS/outages" ] || { cat "$CLIENTS"/{outages,log} && false; }; }

# has_objects FILE: each node accepts a write, and has the objects with these names
has_objects() {
  local names node
  names=$(sort "$1" | grep .) || return
  for node in $(nodes); do
    create "$node" "object-$SRANDOM" || return
    api "$node" $OBJECTS | jq -r '.items[].metadata.name' | sort | comm -13 - <(echo "$names") | (! grep .) || return
  done
}

# file_in_flag NODE ca|cert|key
file_in_flag() { sed -n "s/.*--etcd-$2file=//p" "$CLIENTS/manifest-$1"; }

has_folder() {
  at "$1" cat "$(file_in_flag "$1" ca)" "$(file_in_flag "$1" cert)" "$(file_in_flag "$1" key)" |
    cmp - <(cat $FOLDER/{ca.crt,kubernetes.{crt,key}})
}

member_urls() { listed etcd | sed "s,.*,https://$NET.&:2379," | paste -sd ,; }

# The manifest is kubeadm's, except for --etcd-servers. It is alone in its directory, and the process has its flag.
has_manifest() {
  at "$1" cat $MANIFEST | diff - <(sed "s|--etcd-servers=.*|--etcd-servers=$(member_urls)|" "$CLIENTS/manifest-$1") &&
    [ "$(at "$1" sh -c "ls -A ${MANIFEST%/*}; stat -c '%U %a' $MANIFEST" | xargs)" = 'kube-apiserver.yaml root 600' ] &&
    at "$1" pgrep -ax kube-apiserver | grep -qF -e "--etcd-servers=$(member_urls) "
}

cluster_configuration() { api 101 /api/v1/namespaces/kube-system/configmaps/kubeadm-config | jq -r .data.ClusterConfiguration; }
urls_in_config_map() { cluster_configuration | grep -o 'https://.*:2379' | paste -sd ,; }

apiserver_pids() { for node in $(nodes); do at "$node" pgrep -x kube-apiserver; done; }

# waits_for NODE DURATION: the kubelet has reported this back-off for the pod
waits_for() { at "$1" journalctl -u kubelet -o cat | grep -q "CrashLoopBackOff.*back-off $2 "; }

# What must hold after each stage.
control_plane_holds() {
  local node
  has_always_served
  all_ready
  for node in $(nodes); do
    has_folder "$node"
    has_manifest "$node"
  done
  [ "$(urls_in_config_map)" = "$(member_urls)" ]
  has_objects "$CLIENTS/acknowledged"
  runbook status
}

# kubeadm upgrade reads the Node and its mirror pod, which a standalone kubelet does not create.
# It also reads two more manifests. Their images are missing, so this stops the kubelet. Its pod keeps running.
prepare_upgrade() {
  local name
  name=$(at "$1" hostname)
  post "$1" /api/v1/nodes "$(jq -n --arg name "$name" '{ metadata: { $name,
    annotations: { "kubeadm.alpha.kubernetes.io/cri-socket": "unix:///run/containerd/containerd.sock" } } }')"
  post "$1" /api/v1/namespaces/kube-system/pods "$(jq -n --arg name "$name" --arg endpoint "$NET.$1:6443" '{
    metadata: { name: "kube-apiserver-\($name)", labels: { component: "kube-apiserver", tier: "control-plane" }, annotations: {
      "kubernetes.io/config.mirror": "lab", "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": $endpoint } },
    spec: { nodeName: $name, containers: [{ name: "kube-apiserver", image: "kube-apiserver" }] } }')"
  at "$1" systemctl stop kubelet
  phase "$1" kubeconfig kubelet
  for name in controller-manager scheduler; do phase "$1" control-plane $name; done
}
