# Sets up clusters as other tools do. Each file in foreign/ has one shape, as a function. Load after lab.bash.
# A shape runs on $THEIR_HOSTS, keeps its CA and certificates in $THEIRS, and sets CTL to the etcdctl command of a client.

THEIR_HOSTS='etcd1 etcd2 etcd3'

# shellcheck disable=SC1090 # every shape
for shape in "$ROOT"/test/e2e/foreign/*.bash; do . "$shape"; done

# everywhere FUNCTION: calls it for all members in parallel, with the name and address
everywhere() {
  local member waiting=()
  for member in $THEIR_HOSTS; do
    "$1" "$member" "$(address "$member")" &
    waiting+=($!)
  done
  for member in "${waiting[@]}"; do wait "$member"; done
}

# joined FORMAT: one item for each member, with commas. NUMBER and ADDRESS in the format are replaced
joined() {
  local member item
  for member in $THEIR_HOSTS; do
    item=${1//NUMBER/${member#etcd}}
    echo "${item//ADDRESS/$(address "$member")}"
  done | paste -sd,
}

# private_address HOST: its address in the network of --second-nic
private_address() { on "$1" ip -4 -o addr show eth1 | awk '{ sub("/.*", "", $4); print $4 }'; }

# also_known_as HOST ADDRESS: the operator's ssh trusts the host's key at this address too
also_known_as() { sed -i "s/^$(address "$1") /$2,&/" "$LAB_KEYS/known_hosts"; }

# list SCHEME [PREFIX]: initial-cluster
list() { joined "${2-etcd}NUMBER=$1://ADDRESS:2380"; }

# issue NAME CN|/SUBJECT SANS [USAGES]: writes NAME.pem and NAME-key.pem, with RSA in PKCS #1 as cfssl does. Empty SANS or USAGES
# leave out that extension. $CA names the CA, which the first call creates
issue() {
  local ca=$THEIRS/${CA-ca} usages=${4-serverAuth,clientAuth} new=(openssl req -x509 -days 3650) subject=$2
  [[ $2 == /* ]] || subject=/CN=$2
  [ -e "$ca.pem" ] || {
    openssl genrsa -traditional -out "$ca-key.pem" 2048
    "${new[@]}" -subj "/CN=etcd ${CA-CA}" -key "$ca-key.pem" -out "$ca.pem"
  }
  openssl genrsa -traditional -out "$THEIRS/$1-key.pem" 2048
  "${new[@]}" -config /dev/null -CA "$ca.pem" -CAkey "$ca-key.pem" -subj "$subject" -key "$THEIRS/$1-key.pem" \
    -addext subjectKeyIdentifier=hash ${3:+-addext "subjectAltName=$3"} ${usages:+-addext "extendedKeyUsage=$usages"} \
    -out "$THEIRS/$1.pem"
}

# give HOST DIRECTORY FILE…: copies files from $THEIRS. FILE:NAME gives the copy another name
give() {
  local file names=() renames=()
  for file in "${@:3}"; do
    names+=("${file%:*}")
    renames+=(--transform "s,^${file%:*}\$,${file#*:},")
  done
  tar -C "$THEIRS" -c "${renames[@]}" "${names[@]}" | on "$1" sh -c "mkdir -p $2 && tar -C $2 -x --no-same-owner"
}

# write HOST PATH: a file, from standard input
write() { on "$1" sh -c "mkdir -p ${2%/*} && cat >$2"; }

release_version() { sed -n 's/^ *version: //p' "$INVENTORY"; }

# unpack DIRECTORY PROGRAM…: prints a script that takes programs from etcd's release
unpack() {
  local version url top
  version=$(release_version) url=$(sed -n 's/^ *url: //p' "$INVENTORY")
  top=etcd-v$version-linux-$(dpkg --print-architecture)
  echo "mkdir -p $1 && curl -fsS --noproxy '*' $url/v$version/$top.tar.gz |
    tar -xz -C $1 --strip-components 1 --no-same-owner $(printf "$top/%s " "${@:2}")"
}

# programs HOST DIRECTORY: etcd and etcdctl. Most guides leave out etcdutl
programs() { on "$1" sh -c "$(unpack "$2" etcd etcdctl)"; }

# service HOST [DIRECTORY]: its unit, from standard input, enabled and started
service() {
  on "$1" sh -c "cat >${2-/etc/systemd/system}/etcd.service && systemctl daemon-reload && systemctl enable --now etcd"
}

# build_package NAME: a vendor's package of etcd's release, in the apt repository $THEIRS/repository
build_package() {
  local tree=$THEIRS/package deb=$THEIRS/repository/$1.deb
  mkdir -p "$tree/DEBIAN" "${deb%/*}"
  sh -c "$(unpack "$tree/usr/bin" etcd etcdctl etcdutl)"
  printf '%s\n' "Package: $1" "Version: $(release_version)" "Architecture: $(dpkg --print-architecture)" \
    'Maintainer: vendor' 'Description: etcd' >"$tree/DEBIAN/control"
  printf '#!/bin/sh\nid etcd || useradd -r -d /var/lib/etcd -s /sbin/nologin etcd\n' >"$tree/DEBIAN/preinst"
  chmod 755 "$tree/DEBIAN" "$tree/DEBIAN/preinst"
  dpkg-deb -Znone --build "$tree" "$deb"
  (cd "${deb%/*}" && apt-ftparchive packages . >Packages)
}

# offer_package HOST: adds that repository to the host's sources
offer_package() {
  give "$1" /srv repository
  on "$1" sh -c 'echo "deb [trusted=yes] file:/srv/repository ./" >/etc/apt/sources.list.d/vendor.list && apt-get -qq update'
}

# container HOST [VARIABLE=VALUE…] etcd [FLAG…]: starts or replaces an etcd that is not etcd.service. The lab has no Docker
container() {
  on "$1" sh -c 'systemctl stop container 2>/dev/null; exec systemd-run --collect --unit container -E PATH=/image env "$@"' sh "${@:2}"
}

# use_lab_ssh: gives ssh the lab's user and keys, as the operator's own configuration would. --from has no inventory
use_lab_ssh() {
  mkdir -p "$BATS_TEST_TMPDIR/bin"
  touch "$BATS_TEST_TMPDIR/ssh_config"
  printf '#!/bin/sh\nexec /usr/bin/ssh -F %s -o User=root -o IdentityFile=%s -o UserKnownHostsFile=%s "$@"\n' \
    "$BATS_TEST_TMPDIR/ssh_config" "$LAB_KEYS/id_ed25519" "$LAB_KEYS/known_hosts" >"$BATS_TEST_TMPDIR/bin/ssh"
  chmod +x "$BATS_TEST_TMPDIR/bin/ssh"
  PATH=$BATS_TEST_TMPDIR/bin:$ROOT/bin:$PATH
}

# use_lab_mirror LAB_INVENTORY: adds the lab's release to the inventory that --from wrote
use_lab_mirror() {
  ! grep -q 'from: package' "$INVENTORY" || return 0
  sed -i "/^      version:/a\\$(grep sha256: "$1")" "$INVENTORY"
  sed -n '/^    install:/,$p' "$1" >>"$INVENTORY"
}
