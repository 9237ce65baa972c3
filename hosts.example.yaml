# yaml-language-server: $schema=docs/hosts.schema.json
#
# The inventory: which machines form which etcd cluster, and how. Copy it to hosts.yaml and keep only what differs:
#
#   clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }
#
# is a whole inventory. Every key stands below with what it means. A key with a value shows its default; a key
# behind # has none, or one that depends on others, and shows an example. Made from lib/inventory/schema.ts.

# The clusters, each under a name of your choice: --cluster NAME picks one, --cluster all takes
# every one.
clusters:
  demo:

    # The machines etcd runs on, and what each is called: 1, 3, 5 or 7. The name need not be the
    # machine’s host name; it becomes the member’s name in etcd. A host is its address, or a map
    # with more to say.
    members:
      etcd1: 10.0.0.11
      etcd2: 10.0.0.12
      etcd3:
        # Where ssh and etcd’s clients reach the host: an IP address (IPv6 without brackets) or a
        # DNS name.
        address: 10.0.0.13
        # Where the other members dial it, if that is another network. Default: its `address`.
        #peerAddress: 10.1.0.13
        # Network interface that must carry the address; checked before anything changes.
        #interface: eth1
        # Further addresses and names that its certificates must cover.
        #addresses: [ 192.0.2.13, etcd3.example.com ]
        # The host name 00-preflight gives the machine; certificates cover it, too. Default: the
        # machine keeps the one it has, whatever it is called here.
        #hostname: etcd3
        # What differs for this host from the cluster’s `ssh` below; the same keys.
        #ssh: { user: admin, port: 2222 }

    # The machines HAProxy runs on, written like members; none is fine. A machine may be member and
    # load balancer under two names, if their ports differ.
    loadBalancers:
      lb1: 10.0.0.21
    # IP address that clients reach the load balancers by: keepalived keeps it on one of them that
    # works, certificates cover it. The address alone will do. `interface` is where it goes
    # (default: the one whose network has it, else the one with the balancer’s own address);
    # `prefix` is the length of its network, only needed where the balancers have no address in it;
    # `routerId` is VRRP’s virtual_router_id (default: the last byte of the address). Default: none.
    #virtualAddress: { address: 10.0.0.20, prefix: 24, interface: eth0, routerId: 20 }

    # How to reach the hosts with ssh, said once for all of them; a host may have its own `ssh`,
    # which wins key by key. Your ~/.ssh/config is honoured, so often nothing is needed here.
    ssh:
      # Login user. Any other than root needs sudo. Default: as your ssh configuration says.
      #user: root
      # Port of sshd. Default: as your ssh configuration says, in the end 22.
      #port: 22
      # Private key to log in with, beside your agent’s; ~/ is your home, relative is beside this
      # file.
      #identityFile: ~/.ssh/id_ed25519
      # Host keys to trust instead of ~/.ssh/known_hosts. Host keys are always checked.
      #knownHostsFile: known_hosts
      # Jump host, as ssh -J takes it: [user@]host[:port], several with commas between.
      #proxyJump: admin@bastion.example.com
      # Seconds a connection stays open for the next run. Worth it for hardware keys that want a
      # touch for each login. Default: each run makes its own connections and closes them.
      #persist: 600

    # etcd itself.
    etcd:
      # etcd release to run, in full. A change to another patch release is rolled out one member at
      # a time; another minor release is refused on a running cluster, unless some of its members
      # run it already.
      version: 3.6.17
      # sha256 of the release archive by architecture (amd64, arm64, ppc64le, s390x), or one sum if
      # all hosts have one architecture. Needed only for releases this project has not pinned, and
      # for archives of your own.
      #sha256: { amd64: 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef }
      # How etcd is told its settings: file = /etc/etcd/etcd.yaml, env = ETCD_… variables in
      # /etc/default/etcd, flags = on the command line in its unit. A change is rolled out one
      # member at a time.
      style: file
      # How members of a new cluster find each other: static = they are told the list above; srv =
      # by SRV records in DNS, which 04-cluster checks on every member first and writes down if they
      # are missing; token = by meeting at a discovery service, for which 04-cluster makes a token.
      # Once the cluster has formed, neither DNS nor the service is needed again.
      discovery: static
      # For srv: the domain that has the records, etcd’s discovery-srv. Server and peer certificates
      # cover it, and each member’s name in it. Default: the cluster’s `domain`.
      #discoveryDomain: etcd.example.com
      # For srv: tells the clusters of one domain apart, etcd’s discovery-srv-name: blue stands for
      # _etcd-server-ssl-blue._tcp. Default: none.
      #discoverySrvName: blue
      # For token with etcd up to 3.6: where tokens are made. A discovery service such as
      # https://discovery.example.com, or an etcd 3.4 or 3.5 with enable-v2 and a directory in it:
      # https://registry.example.com:2379/v2/keys/discovery. Members dial it while the cluster
      # forms, and verify https by their system’s own authorities.
      #discoveryUrl: https://discovery.example.com
      # For token with etcd 3.6 or newer, instead of discoveryUrl: the endpoints of an etcd that is
      # the registry.
      #discoveryEndpoints: [ https://registry.example.com:2379 ]
      # For https discoveryEndpoints: PEM files on this machine, which 04-cluster copies to the
      # members. Default: the members’ own authorities, and no client certificate.
      #discoveryTls: { ca: registry-ca.crt, certificate: registry.crt, key: registry.key }
      # Port for clients.
      clientPort: 2379
      # Port for the other members.
      peerPort: 2380
      # Port for /metrics and /health in plain http, on loopback only unless `monitoring.from` lets
      # somebody in.
      metricsPort: 2381
      # A member’s data lies in <dataBase>/<name>.etcd. Nothing here ever empties it.
      dataBase: /var/lib/etcd
      # Puts the write-ahead log on another disk, in <walBase>/<name>.wal. Default: it lies with the
      # data.
      #walBase: /var/lib/etcd-wal
      # initial-cluster-token, which keeps clusters apart that could otherwise meet. Default: the
      # cluster’s name.
      #token: demo
      # Any other key of etcd’s own configuration file, under etcd’s name, such as
      # `quota-backend-bytes: 8589934592`, written like that whatever the style; checked against the
      # keys of the chosen version. A change is rolled out one member at a time.
      config: {}

    # Where etcd’s programs come from and where they go.
    install:
      # Where etcd comes from: release = each host downloads from etcd’s release sites; mirror =
      # from your `url`; push = this machine copies an archive over, for hosts without a way out.
      # The sha256 is checked in each case. package = the distribution’s package of `etcd.version`,
      # by apt, dnf or yum, held there against unattended upgrades.
      from: release
      # Base of the download, which has v<version>/etcd-v<version>-linux-<arch>.tar.gz. Needed for
      # mirror; release has https://github.com/etcd-io/etcd/releases/download.
      #url: https://mirror.example.com/etcd
      # Tried when the first does not answer; the same layout. Default:
      # https://storage.googleapis.com/etcd for release, none for mirror.
      #fallbackUrl: https://mirror2.example.com/etcd
      # Directory on this machine with the archives for push; relative is beside this file.
      archives: archives
      # Each release gets a directory of its own in it, so that going back is quick; packages bring
      # theirs to /usr/bin.
      directory: /opt/etcd
      # Links to the current etcd, etcdctl and etcdutl; put on every login shell’s PATH.
      bin: /opt/etcd/bin
      # Names of the packages for package. Default: etcd-server and etcd-client on Debian and
      # Ubuntu, etcd on the RHEL family.
      #packages: [ etcd-server, etcd-client ]
      # Version of those packages in full, where several have the same `etcd.version`. Default: the
      # newest of them.
      #packageVersion: 3.4.23-4+b4

    # Certificates.
    pki:
      # The authorities and issued certificates lie in <directory>/<cluster> on this machine;
      # relative is beside this file. Back it up, and keep it from others: who has it owns the
      # cluster.
      directory: pki
      # Kind of the keys. ECDSA is fast and small; RSA is for clients that know nothing else.
      algorithm: ecdsa-p256
      # Life of the authorities.
      caDays: 3650
      # Life of server, peer and client certificates; renewed with a third left.
      leafDays: 365
      # Directory on this machine with certificates made elsewhere (mkcert, cfssl, openssl, a
      # company CA): nothing is issued then, and nothing renewed. ca.pem, <member>.pem, admin.pem,
      # haproxy-check.pem, with their keys as <name>-key.pem; docs/certificates.md has all names.
      # Relative is beside this file.
      #from: certificates
      # A CA of your own for client certificates: its certificate and private key in PEM files.
      # Without a key only with `from`, which then has what it issued. Default: 05-pki makes one.
      #clientCa: { certificate: my-client-ca.crt, key: my-client-ca.key }
      # A CA of your own for peer certificates: its certificate and private key in PEM files.
      # Without a key only with `from`, which then has what it issued. Default: 05-pki makes one.
      #peerCa: { certificate: my-peer-ca.crt, key: my-peer-ca.key }
      # File with the passphrases of locked private keys, one a line, for nobody but you to read.
      # Default: you are asked; --pki-passphrase-fd is another way.
      #passphraseFile: passphrases
      # Whether the client CA goes into the hosts’ own trust store, so that curl and others there
      # accept the members without being told the CA. Taken out again when false.
      trustStore: false
      # Whether members refuse a client that poses as one of them, where one CA has issued the
      # certificates of both. false lets them be as they were in a cluster that 17-adopt has taken
      # over.
      guardPeers: true
      # Organisation in the subject of everything issued. Default: none.
      #organization: Example Ltd

    # HAProxy on the load balancers.
    haproxy:
      # Port clients connect to. On a machine that is also a member, choose another than etcd’s.
      port: 2379
      # Which member a new connection goes to: each in turn, or the one with the fewest.
      balance: roundrobin
      # Port of the statistics page, on loopback only; 0 leaves just the admin socket.
      statsPort: 8404
      # A connection without traffic is cut after this time. Long, because watches are quiet for
      # long.
      timeoutSeconds: 3600

    # Snapshots of the data, taken by a timer on every member.
    backup:
      # Snapshots lie in <directory>/<cluster> on each member, readable by root alone.
      directory: /var/backups/etcd
      # When, as systemd’s OnCalendar: hourly, daily, *-*-* 02:30 … (man systemd.time).
      schedule: hourly
      # Number of hourly snapshots to keep. As many of the newest snapshots also stay, even within
      # one hour.
      keepHourly: 24
      # Beyond those, one for each of so many days.
      keepDaily: 7
      # Command line run on the member after each good snapshot, to take it elsewhere; SNAPSHOT and
      # MANIFEST in its environment are the files. Default: none.
      #copy: rclone copy "$SNAPSHOT" offsite:etcd/
      # A snapshot fetched with 08-backup --now goes to <fetchTo>/<cluster> on this machine;
      # relative is beside this file.
      fetchTo: backups

    # Whether the hosts’ firewalls let only those in who need etcd: `firewall: nftables`, or a map
    # with more to say. A change wants the cluster’s name typed, or --confirm-cluster.
    firewall:
      # nftables = a table of its own guards the ports of etcd and HAProxy and leaves all other
      # traffic alone. ufw = rules for them and for ssh are given to ufw, which is switched on, and
      # then refuses whatever else comes in. off = hosts keep the firewall they have; rules of these
      # runbooks are taken out again.
      tool: off
      # Addresses and networks whose clients may reach etcd and HAProxy, besides the hosts of this
      # cluster; [] for none. Default: from anywhere, since without a certificate nobody gets in.
      #clients: [ 10.0.0.0/8, 192.0.2.7 ]
      # With ufw: where ssh may come from. The address this is run from is always among them.
      # Default: from anywhere.
      #ssh: [ 10.9.0.0/16 ]
    # Clients by name, and the keys that each may read and write, as how they begin; or a map:
    # `write`, `read`, `all`. 13-client-access gives each a certificate, and takes it away again
    # once the name is gone from here. Default: every client certificate may do everything.
    #access: { team-a: /team-a/, reports: { read: [ /team-a/, /team-b/ ] }, kube-apiserver-etcd-client: { all: true } }

    # What Prometheus gets to see; 15-monitoring makes what it needs.
    monitoring:
      # Addresses and networks of your Prometheus: etcd then tells its metrics at each member’s
      # `address`, too, and the firewall lets only these in, so it needs `firewall: nftables` or
      # ufw. Default: metrics stay on loopback, for an agent on the member itself.
      #from: [ 10.0.0.5 ]
      # Where node_exporter on the members reads *.prom files. If there is such a directory, the
      # backup service writes there how old backups and certificates are.
      textfiles: /var/lib/prometheus/node-exporter
    # Login users in this group may use etcdctl with the admin certificate on members. Default: root
    # only.
    #adminGroup: etcd-admin
    # Whether 00-preflight keeps the hosts’ names and addresses in a block in /etc/hosts.
    hostsFile: true
    # Domain appended to the names in /etc/hosts. Default: none.
    #domain: example.com
