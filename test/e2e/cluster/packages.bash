# Debian's packages on a lab. Load after lab.bash.

# offer_from SUITE PACKAGE…: adds these packages, without their dependencies, to the sources of the lab's current hosts
offer_from() {
  local host
  (cd "$ROOT" && node test/lab/offer.ts "$LAB" "$@") || return
  for host in $(ls "$LAB_KEYS/hosts" | grep -v '\.pub$'); do
    on "$host" sed -i "1{p;s,/apt/[a-z]*,/apt/from-$1,}" /etc/apt/sources.list || return
  done
}

# Changes the current inventory to install.from: package.
install_from_package() { sed -i 's/from: mirror/from: package/; /^      url:/d; /^      sha256:/d' "$INVENTORY"; }
