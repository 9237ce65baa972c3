#!/usr/bin/env bats
# The credentials of Patroni and vip-manager change on three nodes, while a client writes through the virtual IP.
# Each change meets a slow replica, a full disk and a kill. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash
load clients/debian-patroni.bash
load clients/patroni-nodes.bash
load clients/patroni-playbooks.bash
load pki/shorten.bash

setup_file() {
  lab_up e2e-credentials-patroni --lbs 0 --image trixie
  export FOLDER=$ROOT/test/lab/pki/$LAB/access/pg
  printf '    %s\n' 'authentication: false' access: '  pg: { patroni: /postgresql-common/ }' >>"$INVENTORY"
  runbook all --yes
  change
  install_packages
  start_three_layouts
  list_nodes "${NODES[@]}"
  change
  eventually 30 leader_has_virtual_ip
  start_writer
}
teardown_file() { lab_down; }

# The replicas are $first and $second.
setup() {
  [ ! -e "$BATS_FILE_TMPDIR/failed" ] || skip 'an earlier test has failed'
  leader=$(primary)
  read -r first second <<<"${NODES[*]/$leader/}"
}
teardown() { [ -n "${BATS_TEST_COMPLETED-}" ] || touch "$BATS_FILE_TMPDIR/failed"; }

list_nodes() {
  local addresses
  addresses=$(for node; do address "$node"; done | paste -sd ,)
  sed -i "s|^      pg: .*|      pg: { patroni: /postgresql-common/, nodes: [$addresses] }|" "$INVENTORY"
}

change() { runbook 13-client-access --yes --confirm-cluster "$LAB" --wait 5m; }

# Asks the running Patroni, because patronictl has only its files.
saw_etcd_since() { [ "$(curl -s --noproxy '*' "http://$(address "$1"):8008/patroni" | grep -oP '"dcs_last_seen": \K\d+')" -gt "$2" ]; }
reaches_etcd() { eventually 30 saw_etcd_since "$1" "$EPOCHSECONDS"; }

# meets_full_disk [EXIT_CODE]: the run fails, and names the full disk on $first
meets_full_disk() {
  fill_disk "$first"
  run "-${1-1}" change
  [[ ${output,,} == *"on $first"*'no space is left'* ]]
  outlast_lease
}

# A leader that is locked out keeps its key, and so its virtual IP, for 30 s.
outlast_lease() {
  sleep 31
  reaches_etcd "$leader"
}

# killed_at STEP: the run is killed when this step begins its first change
killed_at() {
  echo "killed at: $1"
  begin 13-client-access --yes --confirm-cluster "$LAB" --wait 5m
  eventually 600 happened "$CHANGING.*$1\|\"event\":\"end\""
  happened "$CHANGING.*$1" || ended 'a kill'
  kill_run
  outlast_lease
}

# with_kills PREPARE CHECK STEP…: CHECK runs after the kill. Then the same command ends the change
with_kills() {
  local steps step
  mapfile -t steps < <(kill_at "${@:3}")
  for step in "${steps[@]}"; do
    $1
    undisturbed resume_after_kill "$step" "$2"
  done
}

resume_after_kill() {
  killed_at "$1"
  $2
  change
}

status_fails() { run -1 runbook status; }

# After the playbooks, a run restarts nothing. Each vip-manager still watches the leader.
stays_after_playbooks() {
  local before
  before=$(main_pids)
  playbooks
  change
  [ "$(main_pids)" = "$before" ]
  survives_switchover
}

# No runbook switches authentication off. Each call leaves an inventory that asks for it.
without_users() {
  if has_authentication; then
    echo '    authentication: false' >>"$INVENTORY"
    etcdctls etcd1 auth disable
    change
  fi
  sed -i '/^    authentication: false$/d' "$INVENTORY"
}

new_password() { rm "$FOLDER/password"; }

has_only_new_password() {
  local node
  for node in "${NODES[@]}"; do on "$node" grep -qF "$(<"$FOLDER/password")" "$(settings_of "$node")"; done
  etcdctls etcd1 user list >"$BATS_TEST_TMPDIR/users"
  run -1 grep -F + "$BATS_TEST_TMPDIR/users"
}

# Keeps a copy of the folder, for `is_refused`.
remember_folder() { cp -r "$FOLDER/." "$BATS_TEST_TMPDIR/old"; }

leak_key() {
  remember_folder
  install -D "$FOLDER/pg.crt" "$FOLDER/../../revoked/leaked-$SRANDOM.crt"
}

# logs_in FOLDER FOLDER: with the certificate of the first, and the password of the second
logs_in() {
  curl -fsS --noproxy '*' --cacert "$1/ca.crt" --cert "$1/pg.crt" --key "$1/pg.key" "https://$(address etcd1):2379/v3/auth/authenticate" \
    -d "{\"name\": \"pg\", \"password\": \"$(<"$2/password")\"}"
}

# is_refused certificate|password…: of the remembered folder
is_refused() {
  logs_in "$FOLDER" "$FOLDER"
  [[ $* != *certificate* ]] || run ! logs_in "$BATS_TEST_TMPDIR/old" "$FOLDER"
  [[ $* != *password* ]] || run ! logs_in "$FOLDER" "$BATS_TEST_TMPDIR/old"
}

# $second leaves while its programs run. It first returns, if it has left before.
remove_node() {
  grep -q "nodes: .*$(address "$second")" "$INVENTORY" || give_node_back
  remember_folder
  list_nodes "$leader" "$first"
}

give_node_back() {
  list_nodes "${NODES[@]}"
  undisturbed change
  eventually 180 all_stream
}

has_left() {
  is_refused certificate password
  [ "$(on "$second" cat "$TLS/pg.key")" = "$(<"$BATS_TEST_TMPDIR/old/pg.key")" ]
  reaches_etcd "$first"
}

@test 'authentication stays off while the disk of a replica is full' {
  without_users
  undisturbed meets_full_disk
  run ! has_authentication
  free_disk "$first"
}

@test 'H12: authentication is switched on with a slow replica' {
  without_users
  slow_down "$first"
  undisturbed change
  speed_up "$first"
  has_authentication
}

@test 'the switch to authentication resumes after a kill' {
  with_kills without_users : "Deliver.*$second" "Deliver.*$leader" 'Pause Patroni' 'Switch authentication on' \
    'Close the client connections' 'Resume Patroni'
  has_authentication
  stays_after_playbooks
}

@test 'the old password stays valid while the disk of a replica is full' {
  remember_folder
  new_password
  undisturbed meets_full_disk 5
  logs_in "$FOLDER" "$BATS_TEST_TMPDIR/old"
  free_disk "$first"
}

@test 'the password changes with a slow replica' {
  remember_folder
  new_password
  slow_down "$first"
  undisturbed change
  speed_up "$first"
  has_only_new_password
}

@test 'a change of the password resumes after a kill' {
  with_kills new_password status_fails 'Create second users' 'Pause Patroni' "Deliver.*$second" "Deliver.*$leader" \
    'Replace the old passwords' 'Close the client connections' 'Delete the second users'
  has_only_new_password
  stays_after_playbooks
}

@test 'a revocation locks out only the replica whose disk is full' {
  leak_key
  undisturbed meets_full_disk
  is_refused certificate
  reaches_etcd "$second"
  free_disk "$first"
  undisturbed change
  reaches_etcd "$first"
}

@test 'a certificate is revoked with a slow replica' {
  leak_key
  slow_down "$first"
  undisturbed change
  speed_up "$first"
  is_refused certificate
}

@test 'after a kill, status fails until the revocation is finished' {
  with_kills leak_key status_fails "Deliver.*$first" "Deliver.*$second" "Deliver.*$leader" 'Pause Patroni' \
    'Update the certificate revocation list'
  is_refused certificate
  runbook status
  stays_after_playbooks
}

# The time at which this step has ended in $EVENTS, in seconds.
end_of() { date +%s -d "$(grep "\"step-end\".*\"$1" "$EVENTS" | grep -oP '"at":"\K[^"]+' | head -n 1)"; }
revoke() { runbook 13-client-access --revoke pg --yes --json >"$EVENTS"; }

@test '--revoke ends the certificate and the password with two deliveries to each node' {
  remember_folder
  EVENTS=$BATS_TEST_TMPDIR/events
  undisturbed revoke
  echo "# --revoke has paused Patroni for $(($(end_of 'Resume Patroni') - $(end_of 'Pause Patroni'))) s" >&3
  [ "$(grep -c '"step-end".*"Deliver the files' "$EVENTS")" = 6 ]
  is_refused certificate password
}

@test 'a node loses its access while the disk of the other replica is full' {
  remove_node
  undisturbed meets_full_disk
  is_refused certificate password
  free_disk "$first"
  undisturbed change
  has_left
}

@test 'a node loses its access with a slow replica' {
  remove_node
  slow_down "$first"
  undisturbed change
  speed_up "$first"
  has_left
}

@test 'the removal of a node resumes after a kill' {
  with_kills remove_node status_fails "Deliver.*$first" "Deliver.*$leader" 'Update the certificate revocation list' \
    'Create second users' 'Replace the old passwords' 'Delete the second users'
  has_left
  give_node_back
  stays_after_playbooks
}

settings_files() {
  local node
  for node in "${NODES[@]}"; do on "$node" stat -L -c '%i %y' "$(settings_of "$node")"; done
}

@test 'a renewal edits no settings and restarts no Patroni, and a switchover still works' {
  shorten_client pg 1800000
  before=$(main_pids patroni && settings_files)
  undisturbed change
  openssl x509 -checkend 1900000 -in "$FOLDER/pg.crt"
  for node in "${NODES[@]}"; do on "$node" cat "$TLS/pg.crt" | cmp - "$FOLDER/pg.crt"; done
  [ "$(main_pids patroni && settings_files)" = "$before" ]
  survives_switchover
  runbook status
}
