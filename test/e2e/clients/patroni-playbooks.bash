# Three Patroni nodes with three owners: Debian's tool on etcd1, Autobase's playbook on etcd2, and Pigsty's on etcd3.
# The playbooks keep Debian's paths for PostgreSQL, and take their values from $FOLDER. Load after patroni-nodes.bash.

NODES=(etcd1 etcd2 etcd3)
TLS=/etc/patroni/etcd

settings_of() { if [ "$1" = etcd1 ]; then echo "$SETTINGS.yml"; else echo /etc/patroni/patroni.yml; fi; }
units_of() { if [ "$1" = etcd1 ]; then echo {patroni,vip-manager}@17-main; else echo patroni vip-manager; fi; }

# On the primary, because a replica can be locked out.
patronictl() {
  local node
  node=$(primary) && on "$node" timeout 60 patronictl -c "$(settings_of "$node")" "$@"
}

# main_pids [patroni]: of both programs, or only of Patroni
main_pids() {
  local node unit
  for node in "${NODES[@]}"; do
    for unit in $(units_of "$node"); do [[ $unit != "${1-}"* ]] || on "$node" systemctl show -p MainPID --value "$unit"; done
  done
}

endpoints() { echo "$1$(address etcd1):2379,$1$(address etcd2):2379,$1$(address etcd3):2379"; }
has_authentication() { etcdctls etcd1 auth status | grep -q 'Status: true'; }

# template NODE FILE MODE: as Ansible's module, it replaces the file with its input only if they differ
template() {
  on "$1" sh -ec "cat >/root/new; cmp -s /root/new $2 || { cp /root/new $2.new; mv $2.new $2; }
    chown postgres:postgres $2; chmod $3 $2"
}

# patroni_settings NODE QUOTE
patroni_settings() {
  echo '# Ansible managed'
  on "$1" sed '/^etcd3:/,/^$/d; s,pgpass: .*,pgpass: /etc/patroni/pgpass,' /root/debian.yml
  printf '%s\n' etcd3: "  hosts: $2$(endpoints '')$2" '  protocol: https' \
    "  cacert: $2$TLS/ca.crt$2" "  cert: $2$TLS/pg.crt$2" "  key: $2$TLS/pg.key$2"
  ! has_authentication || printf '%s\n' "  username: $2pg$2" "  password: '$(<"$FOLDER/password")'"
}

vip_settings() { # NODE
  cat <<END
# Ansible managed
trigger-key: "/postgresql-common/17-main/leader"
trigger-value: "$1"
ip: $(virtual_ip)
netmask: 24
interface: eth0
dcs-type: etcd
dcs-endpoints:
$(endpoints '  - https://' | tr , '\n')
etcd-ca-file: "$TLS/ca.crt"
etcd-cert-file: "$TLS/pg.crt"
etcd-key-file: "$TLS/pg.key"
END
  ! has_authentication || printf '%s\n' 'etcd-user: "pg"' "etcd-password: \"$(<"$FOLDER/password")\""
}

autobase_playbook() {
  on etcd2 sh -ec "install -d -o postgres -g postgres -m 750 /etc/patroni; chown -R postgres:postgres $TLS"
  patroni_settings etcd2 '' | template etcd2 /etc/patroni/patroni.yml 640
  vip_settings etcd2 | template etcd2 /etc/patroni/vip-manager.yml 640
}

pigsty_playbook() {
  on etcd3 sh -ec "install -d -o postgres -g postgres -m 700 /data/postgres /data/postgres/main-17 /data/postgres/main-17/conf
    install -d -o postgres -g postgres -m 750 /etc/patroni
    ln -sfn /data/postgres/main-17 /pg
    ln -sfn /pg/conf/main-3.yml /etc/patroni/patroni.yml
    chown -h postgres:postgres /pg /etc/patroni/patroni.yml"
  patroni_settings etcd3 "'" | template etcd3 /pg/conf/main-3.yml 640
  vip_settings etcd3 | template etcd3 /etc/default/vip-manager.yml 640
  on etcd3 chown root:root /etc/default/vip-manager.yml
}

playbooks() { autobase_playbook && pigsty_playbook; }

# install_units NODE VIP_SETTINGS
install_units() {
  on "$1" sh -ec "mv $SETTINGS.yml /root/debian.yml; rm $SETTINGS.vip; cd /etc/systemd/system
    sed 's,/config.yml,/patroni.yml,' /usr/lib/systemd/system/patroni.service >patroni.service
    sed '/^EnvironmentFile/d; s,^ExecStart=.*,ExecStart=/usr/bin/vip-manager --config=$2,' \
      /usr/lib/systemd/system/vip-manager.service >vip-manager.service
    systemctl daemon-reload; systemctl stop vip-manager; systemctl reset-failed"
}

# The settings of vip-manager on etcd1 stay as Debian's tool writes them, without TLS. So it needs a run.
start_three_layouts() {
  local node
  create_vip_settings
  give_folder "$FOLDER"
  configure_patroni
  tune_patroni
  install_units etcd2 /etc/patroni/vip-manager.yml
  install_units etcd3 /etc/default/vip-manager.yml
  playbooks
  for node in "${NODES[@]}"; do
    # shellcheck disable=SC2046 # two units
    on "$node" systemctl start $(units_of "$node")
    eventually 180 primary
  done
  eventually 180 all_stream
}

# slow_down NODE: each of its two programs needs 20 s to start. Together, that is longer than the lease of the leader
slow_down() {
  on "$1" sh -ec "for unit in $(units_of "$1"); do
      mkdir -p /run/systemd/system/\$unit.service.d
      printf '[Service]\nExecStartPre=/bin/sleep 20\n' >/run/systemd/system/\$unit.service.d/slow.conf
    done; systemctl daemon-reload"
}
speed_up() { on "$1" sh -ec 'rm -f /run/systemd/system/*.d/slow.conf; systemctl daemon-reload'; }

# fill_disk NODE: only the directory of the certificates, so that the member and PostgreSQL on that host keep working
fill_disk() {
  on "$1" sh -ec "cp -a $TLS /root/tls; mount -t tmpfs -o size=1m full $TLS; cp -a /root/tls/. $TLS; rm -r /root/tls
    ! cat /dev/zero >$TLS/filler 2>/dev/null"
}
free_disk() { on "$1" sh -ec "rm $TLS/filler; cp -a $TLS /root/tls; umount $TLS; cp -a /root/tls/. $TLS; rm -r /root/tls"; }
