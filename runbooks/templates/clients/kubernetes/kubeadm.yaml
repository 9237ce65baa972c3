# For kubeadm init --config. Before Kubernetes 1.31, write v1beta3.
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
etcd:
  external:
    endpoints:
      {% for url in memberUrls %}
      - {{ url | yaml }}
      {% endfor %}
    caFile: {{ paths.ca }}
    certFile: {{ paths.certificate }}
    keyFile: {{ paths.key }}
