# A lab with the slowest link that docs/sites.md supports. Needs lab.bash.

ROUND_TRIP=150

# Adds the settings of that row of the table to the inventory.
use_site_timeouts() {
  local heartbeat election
  read -r heartbeat election < <(sed -n "s/^| up to $ROUND_TRIP ms | \([0-9]*\) | \([0-9]*\) .*/\1 \2/p" "$ROOT/docs/sites.md")
  sed -i "/^    etcd:\$/a\\      config: { heartbeat-interval: $heartbeat, election-timeout: $election }" "$INVENTORY"
}

# is_delayed FROM TO: the fastest of five TCP handshakes takes the round trip, within 10 %
is_delayed() {
  local ms
  # shellcheck disable=SC2016 # expands over there
  ms=$(on "$1" bash -c 'for _ in 1 2 3 4 5; do
    start=${EPOCHREALTIME/./} && : <"/dev/tcp/$1/2380" && echo $(((${EPOCHREALTIME/./} - start) / 1000))
  done' - "$(address "$2")" | sort -n | head -n 1)
  echo "# round trip from $1 to $2: $ms ms" >&3
  ((ms >= ROUND_TRIP * 9 / 10 && ms <= ROUND_TRIP * 11 / 10))
}
