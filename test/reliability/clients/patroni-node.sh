#!/bin/sh
# patroni-node VERB ARGUMENT… runs on a Patroni host of a lab. SINCE is in seconds since 1970.
set -eu
PATH=/usr/lib/postgresql/15/bin:$PATH
CONFIG=/etc/patroni
ACKNOWLEDGED=/run/acknowledged-rows

# Patroni merges all files in $CONFIG. Everything about etcd comes from the folder of 13-client-access.
set_up() { # SUITE SCOPE ADDRESS ALL_ADDRESSES
  cp -rs "/opt/patroni/$1/usr/." /usr
  useradd --create-home postgres
  mkdir -p $CONFIG
  printf '%s\n' '[primary]' "host=$4" user=postgres target_session_attrs=read-write >/root/.pg_service.conf
  cat >$CONFIG/node.yml <<EOF
scope: $2
name: $(hostname)
restapi: { listen: "$3:8008", connect_address: "$3:8008" }
bootstrap:
  # Ten times as many lease renewals as by default, so that a short fault hits a renewal. The timeouts are the defaults.
  dcs: { loop_wait: 1, ttl: 30, retry_timeout: 10 }
  initdb: [no-sync]
postgresql:
  listen: $3:5432
  connect_address: $3:5432
  data_dir: /home/postgres/data
  bin_dir: /usr/lib/postgresql/15/bin
  authentication: { superuser: { username: postgres }, replication: { username: replicator } }
  pg_hba: [host all all samenet trust, host replication all samenet trust]
  basebackup: [no-sync, checkpoint: fast]
  # All hosts share one disk, so an fsync would measure the writes of etcd.
  parameters: { fsync: "off", jit: "off", shared_buffers: 16MB, unix_socket_directories: /tmp }
EOF
  cat >/etc/systemd/system/patroni.service <<EOF
[Service]
User=postgres
ExecStart=/usr/bin/patroni $CONFIG
ExecReload=/bin/sh -c 'kill -HUP \$MAINPID'
KillMode=process
EOF
}

receive_folder() { # reads a tar archive in base64
  mkdir -p $CONFIG/etcd
  base64 -d | tar -x -C $CONFIG/etcd
  cp $CONFIG/etcd/patroni.yml $CONFIG
  chown -R postgres $CONFIG
}

sql() { psql service=primary -qAtX -v ON_ERROR_STOP=1 "$@"; }

primary() { sql -c 'select inet_server_addr()'; }

has_replica() { sql -c 'select state from pg_stat_replication' | grep -q streaming; }

start_writer() {
  sql -c 'create table writes (at numeric default extract(epoch from clock_timestamp()))'
  systemd-run --quiet --unit writer --uid root "$0" write
}

write() {
  while :; do
    printf '%s\n' 'insert into writes default values returning at \watch 0.05' | sql >>$ACKNOWLEDGED 2>/dev/null || :
    echo 'write failed'
    sleep 0.2
  done
}

acknowledged_rows() { grep -c . $ACKNOWLEDGED; }

lost_rows() { # prints the number of acknowledged rows that the primary does not have
  grep . $ACKNOWLEDGED >/run/expected-rows
  sql -c 'select at from writes' >/run/rows
  grep -cvxFf /run/rows /run/expected-rows || :
}

longest_pause() { # SINCE: in ms, including the times before the first row and after the last row
  sql -c "select round(1000 * max(pause)) from (
    select at - lag(at, 1, $1) over (order by at) as pause
    from (select at from writes where at > $1 union select extract(epoch from now())) times) pauses"
}

log() { journalctl -q -o cat -u patroni -u writer --since "@$1"; } # SINCE

versions() { echo "Patroni $(patroni --version | cut -d ' ' -f 2), PostgreSQL $(postgres --version | cut -d ' ' -f 3)"; }

"$@"
