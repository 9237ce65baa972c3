{% # --etcd-servers is a list, so a second flag would add endpoints. %}
# Replaces the flags for etcd in a static pod, a systemd unit or an environment file: see README.md.
s|--etcd-servers[= ][^ "'\\]*|--etcd-servers={{ memberUrls | join: ',' }}|
s|--etcd-cafile[= ][^ "'\\]*|--etcd-cafile=/etc/kubernetes/pki/etcd/ca.crt|
s|--etcd-certfile[= ][^ "'\\]*|--etcd-certfile=/etc/kubernetes/pki/apiserver-etcd-client.crt|
s|--etcd-keyfile[= ][^ "'\\]*|--etcd-keyfile=/etc/kubernetes/pki/apiserver-etcd-client.key|
