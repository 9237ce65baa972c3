{% # Source: k0s's type ExternalCluster. %}
# k0s does not run kube-apiserver as root. After k0s install, run:
# chown kube-apiserver /etc/kubernetes/pki/apiserver-etcd-client.key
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
        etcdPrefix: /registry
        caFile: /etc/kubernetes/pki/etcd/ca.crt
        clientCertFile: /etc/kubernetes/pki/apiserver-etcd-client.crt
        clientKeyFile: /etc/kubernetes/pki/apiserver-etcd-client.key
