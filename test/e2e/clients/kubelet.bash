# A control plane from kubeadm init and join, and clients that write. Load after production.bash.
# The nodes are the machines 101 to 103. The first has the cgroups of SystemdCgroup = false. The last has kubespray's paths and owners.

FOLDER=pki/main/access/kubernetes
MANIFEST=/etc/kubernetes/manifests/kube-apiserver.yaml
OBJECTS=/api/v1/namespaces/default/configmaps
KUBESPRAY_NODE=103

# Exports the directories of the programs, or skips the file.
needs_kubelet() {
  local prefix
  needs_kubernetes
  KUBERNETES=$(dirname "$(command -v kubelet)")
  export KUBERNETES RUNTIME=
  for name in containerd runc jq libjq1 libonig5; do
    prefix=$(cd "$ROOT" && set -o pipefail && node test/lab/programs.ts $name bookworm | tail -n 1) || skip "needs $name from Debian 12"
    RUNTIME+=" ${prefix%/bin/*}"
  done
}

# The machines under `nodes` in the inventory.
nodes() { sed -n 's/^ *nodes: \[\(.*\)\].*/\1/p' "$INVENTORY" | tr , '\n' | cut -d . -f 4; }

install_kubeadm() { at "$1" install /dev/stdin /usr/local/bin/kubeadm <"$KUBERNETES/kubeadm"; }

install_kubelet() {
  local directory name cgroup=/kubepods.slice/kubepods-burstable.slice/cri-containerd-
  [ "$1" != 101 ] || cgroup=/system.slice/containerd.service/kubepods-burstable.slice:cri-containerd:
  for directory in $RUNTIME; do
    tar -C "$directory" -c --exclude=./share . | at "$1" tar -x --keep-directory-symlink -C /usr/local
  done
  at "$1" install /dev/stdin /usr/local/bin/kubelet <"$KUBERNETES/kubelet"
  for name in kube-{apiserver,controller-manager,scheduler}; do at "$1" install /dev/stdin "/root/$name" <"$KUBERNETES/$name"; done
  at "$1" sh -s v$KUBERNETES_VERSION "$NET.$1" $cgroup <"$ROOT/test/e2e/clients/kubelet-node.sh"
}

# The folder's kubeadm.yaml, with what each cluster adds to it. No node can run a network plugin.
kubeadm_settings() {
  cat $FOLDER/kubeadm.yaml - <<END
kubernetesVersion: v$KUBERNETES_VERSION
imageRepository: images.example.com
controlPlaneEndpoint: $NET.101:6443
apiServer: { extraArgs: [{ name: shutdown-delay-duration, value: 5s }] }
dns: { disabled: true }
proxy: { disabled: true }
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: { advertiseAddress: $NET.101 }
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: 127.0.0.1
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: [none]
evictionHard: { memory.available: 1Mi }
failSwapOn: false
featureGates: { KubeletInUserNamespace: true }
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
resolvConf: ""
END
}

# A patch for kubeadm join, which gives kube-apiserver the files in kubespray's directory.
kubespray_patch() {
  at 101 cat $MANIFEST | sed -n '/- command:/,/image:/s/^    - //p' | jq -Rn --arg path /etc/ssl/etcd/ssl '
    ([inputs] | to_entries | map(select(.value | test("^--etcd-.*file")) | {
      op: "replace", path: "/spec/containers/0/command/\(.key)",
      value: (.value | sub("=.*/"; "=\($path)/") | sub("apiserver-etcd-client"; "kubernetes")) })) + [
    { op: "add", path: "/spec/volumes/-", value: { name: "etcd", hostPath: { $path } } },
    { op: "add", path: "/spec/containers/0/volumeMounts/-", value: { name: "etcd", mountPath: $path, readOnly: true } }]'
}

# The lab fails kubeadm's checks of the kernel, and of etcd's version.
start_control_plane() {
  local node join
  for node in $(nodes); do install_kubelet "$node"; done
  kubeadm_settings | at 101 tee /root/kubeadm.yaml
  at 101 kubeadm init --config /root/kubeadm.yaml --ignore-preflight-errors=all
  read -ra join < <(at 101 kubeadm token create --print-join-command)
  for node in $(nodes | tail -n +2); do
    at 101 sh -c 'cd /etc/kubernetes && tar -c pki/ca.* pki/sa.* pki/front-proxy-ca.*' | at "$node" tar -x -C /etc/kubernetes
    at "$node" mkdir /root/patches
    [ "$node" != $KUBESPRAY_NODE ] || kubespray_patch | at "$node" tee /root/patches/kube-apiserver+json.json
    at "$node" "${join[@]}" --control-plane --apiserver-advertise-address "$NET.$node" --patches /root/patches --ignore-preflight-errors=all
  done
  at $KUBESPRAY_NODE sh -c "useradd --system kube && chown kube /etc/kubernetes ${MANIFEST%/*} && chmod 755 /etc/kubernetes ${MANIFEST%/*}"
  for node in $(nodes); do at "$node" cat $MANIFEST >"$CLIENTS/manifest-$node"; done
  at 101 cat /etc/kubernetes/pki/ca.crt >"$CLIENTS/ca.crt"
  at 101 sed -n 's/^ *client-.*-data: //p' /etc/kubernetes/super-admin.conf | base64 -d >"$CLIENTS/admin.pem"
  eventually 300 all_ready
}

# api NODE PATH [CURL_FLAG…]: sends a request as the admin of Kubernetes
api() {
  curl -fsS -m 10 --noproxy '*' --cacert "$CLIENTS/ca.crt" --cert "$CLIENTS/admin.pem" "https://$NET.$1:6443$2" "${@:3}"
}
# post NODE PATH JSON
post() { api "$1" "$2" -o /dev/null -H 'Content-Type: application/json' -d "$3"; }
create() { post "$1" $OBJECTS "{\"metadata\":{\"name\":\"$2\"}}"; }

all_ready() { for node in $(nodes); do api "$node" /readyz || return; done; }

# Sends one request, whose body takes 10 s. A request that gets no answer was cut.
slow_request() {
  { printf '{"metadata":' && sleep 10 && echo '{"name":"slow"}}'; } |
    api "$1" "$OBJECTS?dryRun=All" --no-fail -m 60 --http1.1 -X POST -T - -H Expect: -H 'Content-Type: application/json' -o /dev/null
  case $? in
    0) echo "$1" >>"$CLIENTS/answered" ;;
    7) ;; # It has not connected.
    *) echo "$1 $(date)" >>"$CLIENTS/cut" ;;
  esac
}

# Keeps slow requests open on a ready node. Like a load balancer, it marks a node that stops.
keep_requests_open() {
  until [ -e "$CLIENTS/stop" ]; do
    case $(api "$1" /readyz --no-fail 2>&1) in
      ok) slow_request "$1" & ;;
      *'shutdown failed'* | 'curl: (7)'*) touch "$CLIENTS/down-$1" ;;
    esac
    sleep 3
  done
  wait
}

# Creates an object each second. Like a load balancer, it uses a node again only after 25 s.
keep_creating() {
  local name node
  for node in $(nodes); do keep_requests_open "$node" & done
  until [ -e "$CLIENTS/stop" ]; do
    sleep 1
    for node in $(nodes); do
      [ -z "$(find "$CLIENTS" -name "down-$node" -newermt '25 seconds ago')" ] || continue
      name=object-$SRANDOM
      create "$node" $name && echo $name >>"$CLIENTS/acknowledged" && continue 2
    done
    date >>"$CLIENTS/outages"
  done
  wait
}

start_writer() {
  stop_clients
  rm -f "$CLIENTS"/{stop,down-*}
  truncate -s 0 "$CLIENTS"/{outages,answered,cut}
  # shellcheck disable=SC2016 # expands in the new shell
  flock -s "$CLIENTS/running" bash -c '. "$0" && keep_creating' "${BASH_SOURCE[0]}" >"$CLIENTS/log" 2>&1 </dev/null 3>&- &
}

has_always_served() { [ ! -s "$CLIENTS/outages" ] || { cat "$CLIENTS"/{outages,log} && false; }; }

# Each node has answered slow requests, and has cut none.
has_cut_nothing() {
  local node
  for node in $(nodes); do eventually 30 grep -qx "$node" "$CLIENTS/answered" || return; done
  [ ! -s "$CLIENTS/cut" ] || { cat "$CLIENTS"/{cut,log} && false; }
}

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

# The manifest is kubeadm's, except for --etcd-servers. It has no copy, and the process has its flag.
has_manifest() {
  at "$1" cat $MANIFEST | diff - <(sed "s|--etcd-servers=.*|--etcd-servers=$(member_urls)|" "$CLIENTS/manifest-$1") &&
    [ "$(at "$1" sh -c "ls -A ${MANIFEST%/*}; stat -c '%U %a' $MANIFEST" | xargs)" = 'kube-apiserver.yaml kube-controller-manager.yaml kube-scheduler.yaml root 600' ] &&
    at "$1" pgrep -ax kube-apiserver | grep -qF -e "--etcd-servers=$(member_urls) "
}

cluster_configuration() { api 101 /api/v1/namespaces/kube-system/configmaps/kubeadm-config | jq -r .data.ClusterConfiguration; }
urls_in_config_map() { cluster_configuration | grep -o 'https://.*:2379' | paste -sd ,; }

apiserver_pids() { for node in $(nodes); do at "$node" pgrep -x kube-apiserver; done; }

# waits_for NODE DURATION: the kubelet has reported this back-off for the pod, since the boot
waits_for() { at "$1" journalctl -b -u kubelet -o cat | grep -q "CrashLoopBackOff.*back-off $2 .*=kube-apiserver "; }

kubelet_pid() { at "$1" systemctl show -p MainPID --value kubelet; }

# started_at NODE: when its kube-apiserver has started, in seconds since 1970
started_at() { date -d "$(at "$1" ps -C kube-apiserver -o lstart=)" +%s; }

# What must hold after each stage.
control_plane_holds() {
  local node
  has_always_served
  has_cut_nothing
  all_ready
  for node in $(nodes); do
    has_folder "$node"
    has_manifest "$node"
  done
  [ "$(urls_in_config_map)" = "$(member_urls)" ]
  has_objects "$CLIENTS/acknowledged"
  runbook status
}
