{% # Source: k0s's type ExternalCluster. %}
# k0s does not run kube-apiserver as root. After k0s install, run this once:
# chown kube-apiserver {{ paths.key }}
apiVersion: k0s.k0sproject.io/v1beta1
kind: ClusterConfig
metadata:
  name: k0s
spec:
  storage:
    type: etcd
    etcd:
      externalCluster:
        endpoints:
          {% for url in memberUrls %}
          - {{ url | yaml }}
          {% endfor %}
        # An existing cluster keeps its etcdPrefix. k0s does not start without one, so a new cluster needs this line:
        # etcdPrefix: /registry
        caFile: {{ paths.ca }}
        clientCertFile: {{ paths.certificate }}
        clientKeyFile: {{ paths.key }}
