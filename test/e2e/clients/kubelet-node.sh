#!/bin/sh
# kubelet-node.sh VERSION ADDRESS CGROUP gives a lab host containerd and a kubelet, whose programs are in /usr/local/bin.
# CGROUP is the start of each container's cgroup. kubeadm writes the kubelet's settings.
# The host shares the kernel with the machine. So it gets no cgroup controllers, and no writable /proc/sys.
set -eu

# import_image NAME PROGRAM PATH [ARGUMENT]: nothing can be pulled, so this builds an archive in Docker's form
import_image() {
  cd "$(mktemp -d)"
  install -D "$2" "root$3"
  for library in /lib*/ld-linux*.so.* /lib/*/libc.so.6; do [ ! -e "$library" ] || install -D "$library" "root$library"; done
  tar -C root -cf layer.tar .
  cat >config.json <<END
{ "architecture": "$(dpkg --print-architecture)", "os": "linux",
  "config": { "Env": ["PATH=/usr/local/bin"], "Entrypoint": ["$3"${4:+, \"$4\"}] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum <layer.tar | cut -d ' ' -f 1)"] } }
END
  echo "[{ \"Config\": \"config.json\", \"RepoTags\": [\"$1\"], \"Layers\": [\"layer.tar\"] }]" >manifest.json
  tar -c manifest.json config.json layer.tar | ctr -n k8s.io images import --snapshotter native -
  rm -r "$PWD"
}

mkdir -p /etc/containerd /etc/kubernetes/manifests /etc/kubelet-sysctls
printf %s "$3" >/etc/containerd/cgroup

cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "images.example.com/pause:3.10.1"
  disable_apparmor = true
  disable_cgroup = true
  disable_hugetlb_controller = true
  restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".containerd]
  snapshotter = "native"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
  options = { BinaryName = "/usr/local/bin/runc-without-limits", NoNewKeyring = true }
END

install /dev/stdin /usr/local/bin/runc-without-limits <<'END'
#!/bin/sh
for word; do
  if [ "${previous-}" = --bundle ]; then
    jq --arg cgroup "$(cat /etc/containerd/cgroup)${word##*/}" \
      '.linux.resources = {} | del(.process.oomScoreAdj) | .linux.cgroupsPath = $cgroup' \
      "$word/config.json" >"$word/config.new" && mv "$word/config.new" "$word/config.json"
  fi
  previous=$word
done
exec runc --rootless=true "$@"
END

cat >/etc/systemd/system/containerd.service <<END
[Service]
Type=notify
ExecStart=/usr/local/bin/containerd
Delegate=yes
KillMode=process
[Install]
WantedBy=multi-user.target
END

# The kubelet sets these three sysctls unless it reads the values that it wants.
echo 1 >/etc/kubelet-sysctls/one
echo 10 >/etc/kubelet-sysctls/ten
cat >/etc/systemd/system/kubelet.service <<END
[Service]
ExecStartPre=ln -sf /dev/null /dev/kmsg
ExecStart=/usr/local/bin/kubelet --config=/var/lib/kubelet/config.yaml --node-ip=$2 \\
  --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf
BindReadOnlyPaths=/etc/kubelet-sysctls/one:/proc/sys/vm/overcommit_memory
BindReadOnlyPaths=/etc/kubelet-sysctls/one:/proc/sys/kernel/panic_on_oops /etc/kubelet-sysctls/ten:/proc/sys/kernel/panic
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
END

ldconfig
systemctl daemon-reload
systemctl enable --now containerd
import_image images.example.com/pause:3.10.1 /bin/sleep /pause infinity
for name in kube-apiserver kube-controller-manager kube-scheduler; do
  import_image "images.example.com/$name:$1" "/root/$name" "/usr/local/bin/$name"
  rm "/root/$name"
done
# As after the installation of its package, it keeps failing until kubeadm has run.
systemctl enable --now kubelet
