# Two clients that use only their folders, and write through one address. Needs lab.bash.
# billing logs in with its certificate, and reports with its password. $CLIENTS has their copies of the folders.

# write_with_certificate KEY
write_with_certificate() (
  # shellcheck disable=SC1091 # from the client's folder
  . ./etcdctl.env
  ETCDCTL_ENDPOINTS=$ENDPOINT "$CLIENTS/etcdctl" --command-timeout=2s put "$1" value
)

gateway() { curl -sS -m 2 --cacert ca.crt --cert reports.crt --key reports.key "$ENDPOINT/v3/$1" "${@:2}"; }

# write_with_password KEY: as the folder's README advises, it logs in again only after an error about its token
write_with_password() {
  [ "${token-}" ] || token=$(gateway auth/authenticate -d "{\"name\":\"reports\",\"password\":\"$(<password)\"}" | jq -r '.token // ""')
  answer=$(gateway kv/put -H "Authorization: $token" -d "{\"key\":\"$(printf %s "$1" | base64)\"}")
  [[ $answer != *'invalid auth token'* ]] || token=
  [[ $answer == *'"revision"'* ]]
}

# Each key ends with the time of its write, in microseconds.
keep_writing() { # CLIENT FUNCTION
  cd "$CLIENTS/$1" || return
  until [ -e "$CLIENTS/stop" ]; do
    key=/$1/$(now)
    ! "$2" "$key" || echo "$key" >>"$CLIENTS/acknowledged"
    sleep 1
  done
}

now() { echo "${EPOCHREALTIME/./}"; }

stop_clients() {
  : >"$CLIENTS/stop"
  flock -w 20 "$CLIENTS/running" true
}

# restart_clients [FOLDER]: with the directory of the client folders, it first hands them out
restart_clients() {
  stop_clients
  if [ "${1-}" ]; then
    rm -rf "$CLIENTS"/{billing,reports}
    cp -r "$1"/{billing,reports} "$CLIENTS"
  fi
  rm "$CLIENTS/stop"
  in_background billing write_with_certificate
  in_background reports write_with_password
}

# A new shell has none of the traps of bats, which are slow. bats does not exit while a process holds fd 3.
in_background() {
  flock -s "$CLIENTS/running" bash -c '. "$0" && keep_writing "$@"' "${BASH_SOURCE[0]}" "$@" \
    >>"$CLIENTS/log" 2>&1 </dev/null 3>&- &
}

# both_wrote_since TIME
both_wrote_since() {
  [ "$(awk -F/ -v since="$1" '$3 > since { print $2 }' "$CLIENTS/acknowledged" | sort -u | xargs)" = 'billing reports' ]
}
