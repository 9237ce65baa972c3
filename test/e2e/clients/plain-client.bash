# A service that reads its files once, and then writes to etcd all the time. Needs lab.bash.

# start_plain_client HOST NAME [DIRECTORY]: NAME.service runs as the user NAME. It needs no files to start
start_plain_client() {
  local directory=${3-/etc/$2/etcd}
  on etcd1 cat /opt/etcd/bin/etcdctl | on "$1" install /dev/stdin /usr/local/bin/etcdctl
  on "$1" install /dev/stdin "/usr/local/bin/$2" <<END
#!/bin/bash
note() { echo "\$EPOCHREALTIME \$1" >>/var/log/$2/writes; }
trap 'note stop; exit 143' TERM
note start
cp -r $directory /run/$2/ && . <(sed s,$directory,/run/$2/etcd, /run/$2/etcd/etcdctl.env) || exec sleep infinity
while :; do etcdctl --command-timeout 2s put /$2/$1 x >/dev/null && note write && : >/run/$2/works; sleep 0.25; done
END
  on "$1" sh -ec "useradd --system $2; cat >/etc/systemd/system/$2.service; systemctl enable --now $2" <<END
[Service]
User=$2
RuntimeDirectory=$2
LogsDirectory=$2
ExecStart=/usr/local/bin/$2
[Install]
WantedBy=multi-user.target
END
}

# forget_writes HOST NAME: longest_gap starts here
forget_writes() { on "$1" sh -c "date '+%s.%N write' >/var/log/$2/writes"; }

# longest_gap HOST NAME: prints the longest time without a write, in ms. The time from a stop to the next start does not count
longest_gap() {
  on "$1" sh -c "cat /var/log/$2/writes; date +%s.%N" |
    awk 'NR > 1 && $2 != "start" && $1 - last > gap { gap = $1 - last } { last = $1 } END { printf "%d\n", gap * 1000 }'
}

# plain_client NAME NODE…: prints its entry for access
plain_client() {
  local nodes
  nodes=$(for node in "${@:2}"; do address "$node"; done | paste -sd ,)
  echo "$1: { write: [/$1/], nodes: [$nodes], directory: /etc/$1/etcd, owner: $1, unit: $1, check: test -e /run/$1/works }"
}
