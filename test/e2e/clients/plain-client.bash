# A service that reads its files once, and then writes to etcd all the time. Needs lab.bash.

# start_plain_client HOST NAME: NAME.service runs as the user NAME, and reads /etc/NAME/etcd. It needs no files to start
start_plain_client() {
  on etcd1 cat /opt/etcd/bin/etcdctl | on "$1" install /dev/stdin /usr/local/bin/etcdctl
  on "$1" install /dev/stdin "/usr/local/bin/$2" <<END
#!/bin/bash
cp -r /etc/$2/etcd /run/$2/ && . /run/$2/etcd/etcdctl.env || exec sleep infinity
while :; do etcdctl --command-timeout 2s put /$2/$1 "\$(date +%s)" >/dev/null && touch /run/$2/works; sleep 1; done
END
  on "$1" sh -ec "useradd --system $2; cat >/etc/systemd/system/$2.service; systemctl enable --now $2" <<END
[Service]
User=$2
RuntimeDirectory=$2
ExecStart=/usr/local/bin/$2
[Install]
WantedBy=multi-user.target
END
}

# plain_client NAME NODE…: prints its entry for access
plain_client() {
  local nodes
  nodes=$(for node in "${@:2}"; do address "$node"; done | paste -sd ,)
  echo "$1: { write: [/$1/], nodes: [$nodes], directory: /etc/$1/etcd, owner: $1, unit: $1, check: test -e /run/$1/works }"
}
