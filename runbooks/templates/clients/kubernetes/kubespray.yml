{% # Source: kubespray's kubeadm-config template. /etc/kubernetes/pki must not exist: kubespray creates it as a link. %}
# Run these commands as root on each control plane node:
#     install -D -m 644 ca.crt /etc/ssl/etcd/ssl/ca.crt
#     install -D -m 644 {{ user }}.crt /etc/ssl/etcd/ssl/{{ user }}.crt
#     install -D -m 600 -o root {{ user }}.key /etc/ssl/etcd/ssl/{{ user }}.key
# Never list the members in kubespray's inventory: reset.yml would delete their data.
# Put one or three control plane nodes in its group etcd instead. Then always run the playbooks with:
#     -e @kubespray.yml --skip-tags etcd
etcd_deployment_type: host
# Without this, kubespray leaves the static pods of an existing cluster unchanged.
upgrade_cluster_setup: true
etcd_access_addresses: {{ memberUrls | join: ',' | yaml }}
etcd_cert_dir: /etc/ssl/etcd/ssl
kube_etcd_cacert_file: ca.crt
kube_etcd_cert_file: {{ user }}.crt
kube_etcd_key_file: {{ user }}.key
