# contrib/systemd in etcd's repository: the settings are in the unit, and the member's name is the machine ID.
# All URLs are etcd's defaults, on localhost.
contrib_unit() {
  CTL=(etcdctl)
  programs etcd1 /usr/bin
  on etcd1 sh -c 'useradd -r -d /var/lib/etcd etcd && install -d -o etcd -g etcd /var/lib/etcd'
  service etcd1 <<'END'
[Service]
User=etcd
Type=notify
Environment=ETCD_DATA_DIR=/var/lib/etcd
Environment=ETCD_NAME=%m
ExecStart=/usr/bin/etcd
Restart=always

[Install]
WantedBy=multi-user.target
END
}
