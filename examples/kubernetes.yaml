# A cluster for Kubernetes in production. docs/production.md has the commands, and docs/kubernetes.md explains the runs.
# jobs: { mail: <address> }       # gets the log of a failed nightly job
clusters:
  main:                           # choose the name before the first run
    members:
      etcd1: 10.0.0.11
      etcd2: 10.0.0.12
      etcd3: 10.0.0.13
    ssh:
      user: admin                 # needs sudo
    etcd:
      version: 3.7.5              # a new release of the runbooks then changes no version
    firewall:
      tool: nftables
      clients: []                 # only the nodes below may connect
    access:
      kubernetes:
        kubernetes: true
        nodes: [10.0.0.41, 10.0.0.42, 10.0.0.43]  # every machine with kube-apiserver
    monitoring:
      from: [10.0.0.5]            # your Prometheus
    backup:
      elsewhere:
        repository: sftp:restic@10.0.0.31:etcd
        passwordFile: secrets/restic
        identityFile: secrets/sftp
        knownHostsFile: secrets/known_hosts
        pki:                      # the CAs, under an account that no member has
          repository: sftp:restic-pki@10.0.0.31:etcd
          passwordFile: secrets/restic-pki
          identityFile: secrets/sftp-pki
