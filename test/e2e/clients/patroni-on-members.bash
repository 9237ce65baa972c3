# PostgreSQL under Patroni on the lab's hosts etcd1 and etcd2, with a writer. etcd1 has the primary. Load after production.bash, or after ways-in.bash for an old setup.

ROOT_PASSWORD=old-root-password

# on_nodes COMMAND…: on the replica, then on the primary. Both get the same standard input, if it is a file
on_nodes() {
  local node input=/dev/null
  [ ! -f /dev/stdin ] || input=/dev/stdin
  for node in etcd2 etcd1; do on $node "$@" <$input || return; done
}

patronictl() { on_node etcd1 "patronictl $*"; }

# as_printed COMMAND…: its printed ssh commands log in as root, so sudo asks for no password
as_printed() (
  # shellcheck disable=SC2317 # the printed commands call it
  ssh() { command ssh -i "$LAB_KEYS/id_ed25519" -o UserKnownHostsFile="$LAB_KEYS/known_hosts" "${@/#admin@/root@}"; }
  export -f ssh
  "$@"
)

install_patroni() {
  local files number
  files=$(patroni files bookworm | tail -n 1)
  for number in 1 2; do
    tar -c -C "$files" . | on etcd$number tar -x --keep-directory-symlink --skip-old-files -C /
    on etcd$number install /dev/stdin /usr/local/bin/patroni-node <"$ROOT/test/reliability/clients/patroni-node.sh"
    on etcd$number patroni-node set_up bookworm main "$NET.1$number" "$NET.11,$NET.12"
  done
}

# With a certificate of the old CA.
start_patroni() {
  install_patroni
  old_certificate patroni ''
  for number in 1 2; do
    with_theirs give etcd$number /etc/patroni/tls ca.pem:ca.crt patroni.pem:patroni.crt patroni-key.pem:patroni.key
    with_theirs write etcd$number /etc/patroni/patroni.yml <<END
namespace: /pg/
etcd3:
  hosts: [$NET.11:2379, $NET.12:2379, $NET.13:2379]
  protocol: https
  cacert: /etc/patroni/tls/ca.crt
  cert: /etc/patroni/tls/patroni.crt
  key: /etc/patroni/tls/patroni.key
END
    on etcd$number sh -ec 'chown -R postgres /etc/patroni
      sed -i "1i[Unit]\nRequires=etcd.service\nAfter=etcd.service" /etc/systemd/system/patroni.service'
  done
  start_nodes
}

start_nodes() {
  local node
  for node in etcd1 etcd2; do
    on $node sh -c 'systemctl daemon-reload && systemctl start patroni'
    eventually 120 shows_as_leader etcd1 'patronictl list'
  done
  eventually 120 on etcd1 patroni-node has_replica
  on etcd1 patroni-node start_writer
  started >"$BATS_FILE_TMPDIR/postgres-started"
}

old_etcdctl() {
  local tls=/etc/etcd/tls
  on etcd1 etcdctl --endpoints https://127.0.0.1:2379 --cacert $tls/ca.crt --cert $tls/server.crt --key $tls/server.key "$@"
}

# old_user NAME OPTION: it may use the prefix /NAME/
old_user() {
  old_etcdctl user add "$1" "$2"
  old_etcdctl role add "$1"
  old_etcdctl role grant-permission "$1" --prefix readwrite "/$1/"
  old_etcdctl user grant-role "$1" "$1"
}

# The members' certificate is not that of a user.
enable_old_authentication() {
  old_user root "--new-user-password=$ROOT_PASSWORD"
  old_user pg --new-user-password=old-pg
  old_etcdctl auth enable
  on_nodes sh -c 'printf "  username: pg\n  password: old-pg\n" >>/etc/patroni/patroni.yml'
}

# restart_patroni COMMAND…: follows “Restart Patroni” in docs/patroni.md. The command changes the settings
restart_patroni() {
  local page=(page_commands docs/patroni.md 'Restart Patroni') node
  lists_all() { shows_as_leader etcd1 "$1" && on_node etcd1 "$1" | grep -E 'etcd2 .* running'; }
  on_node etcd1 "$("${page[@]}" 1)"
  "$@"
  for node in etcd2 etcd1; do on_node $node "$("${page[@]}" 2)"; done
  eventually 120 lists_all "$("${page[@]}" 3)"
  on_node etcd1 "$("${page[@]}" 4)"
}

started() { on etcd1 patroni-node sql -c 'select inet_server_addr(), pg_postmaster_start_time()'; }

has_more_rows() { [ "$(on etcd1 patroni-node acknowledged_rows)" -gt "$1" ]; }
renewed_twice_since() { [ "$(on etcd1 patroni-node log "$1" | grep -c 'the leader with the lock')" -ge 2 ]; }

# etcd1 leads, accepts writes, and has every acknowledged row.
keeps_rows() {
  eventually 120 renewed_twice_since "$(date +%s)"
  eventually 120 on etcd1 patroni-node has_replica
  eventually 60 has_more_rows "$(on etcd1 patroni-node acknowledged_rows)"
  run -1 shows_pause etcd1 'patronictl list'
  [ "$(on etcd1 patroni-node lost_rows)" = 0 ]
}

# Since start_patroni, PostgreSQL has not restarted, the primary was not demoted, and no write has failed.
primary_is_undisturbed() {
  keeps_rows
  [ "$(started)" = "$(<"$BATS_FILE_TMPDIR/postgres-started")" ]
  run -1 grep -E 'Demoting self|demoted self|write failed' <(on etcd1 patroni-node log 0)
}
