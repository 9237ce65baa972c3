# Debian 13's packages of Patroni and vip-manager on the lab's hosts etcd1 and etcd2. Load after patroni.bash.
# The units are patroni@17-main and vip-manager@17-main, and the namespace is /postgresql-common/.

NODES=(etcd1 etcd2)
SETTINGS=/etc/patroni/17-main

virtual_ip() { address etcd1 | sed 's/[0-9]*$/250/'; }
on_nodes() { on etcd2 "$@" && on etcd1 "$@"; }
patronictl() { on etcd1 patronictl -c $SETTINGS.yml "$@"; }
is_primary() { [ "$(on "$1" runuser -u postgres -- psql -Atc 'select pg_is_in_recovery()')" = f ]; }
primary() { if is_primary etcd1; then echo etcd1; else is_primary etcd2 && echo etcd2; fi; }
replica() { primary | tr 12 21; }
has_replica() { patronictl list | grep -q streaming; }

install_packages() {
  local packages node
  packages=$(patroni packages | tail -n 1)
  for node in "${NODES[@]}"; do
    tar -c -C "$packages" . | on "$node" sh -ec 'mkdir /var/tmp/packages /etc/postgresql-common
      echo "create_main_cluster = false" >/etc/postgresql-common/createcluster.conf
      tar -x -C /var/tmp/packages
      DEBIAN_FRONTEND=noninteractive apt-get -qq -o Dpkg::Options::=--force-unsafe-io install --no-install-recommends /var/tmp/packages/*.deb' >/dev/null
  done
}

# give_folder FOLDER: copies it to /root/folder on each node, and runs the commands of its README.md that install the certificates
give_folder() {
  local node
  for node in "${NODES[@]}"; do
    tar -c -C "$1" . | on "$node" sh -ec "mkdir -p folder; cd folder; tar -x; $(grep '^    install ' "$1/README.md")"
  done
}

# Takes the section etcd3 from the folder. Debian's tool adds the namespace, and needs escaped slashes.
configure_patroni() {
  local node
  for node in "${NODES[@]}"; do
    on "$node" sh -ec "sed '/^namespace/d; s,/,\\\\/,g' folder/patroni.yml >/etc/patroni/dcs.yml
      pg_createconfig_patroni --force --port=5432 --hostip=$(address "$node") --network=$(address "$node")/24 17 main"
  done
}

# create_vip_settings [ETCD3]: also replaces Patroni's settings. ETCD3 is their section, without slashes.
# Debian's tool needs a default route. It takes each line with “etcd” for the type, so it fails with the section of a folder.
create_vip_settings() {
  local node
  for node in "${NODES[@]}"; do
    on "$node" sh -ec "cat >/etc/patroni/dcs.yml
      ip route add default dev eth0 metric 999
      pg_createconfig_patroni --force --port=5432 --hostip=$(address "$node") --network=$(address "$node")/24 --vip=$(virtual_ip) 17 main
      ip route del default dev eth0 metric 999
      grep -qx 'VIP_TYPE=.etcd3.' $SETTINGS.vip" <<<"${1-$'etcd3:\n  host: 127.0.0.1:2379'}"
  done
}

# Runs the commands for vip-manager in the README.md of the folder.
connect_vip_manager() { on_nodes sh -ec 'cd folder; sed -n "/^## Connect vip-manager/,$ s/^    //p" README.md | sh -e'; }

start_nodes() {
  on etcd1 systemctl start patroni@17-main
  eventually 120 primary
  on etcd2 systemctl start patroni@17-main
  eventually 120 has_replica
  on_nodes systemctl start vip-manager@17-main
  eventually 30 leader_has_virtual_ip
}

leader_has_virtual_ip() {
  local node
  [ "$(for node in "${NODES[@]}"; do on "$node" ip -o address | grep -qF " $(virtual_ip)/" && echo "$node"; done)" = "$(primary)" ]
}

switch_over() {
  local before
  eventually 120 has_replica
  before=$(primary)
  patronictl switchover --force
  eventually 60 is_primary "$(tr 12 21 <<<"$before")"
}
