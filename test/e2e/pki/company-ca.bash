# A company's CAs, for the production example. Load after production.bash, and work in the operator's directory.
# KIND is client or peer. Each kind has its own chain in company/, and its CA file is KIND.pem.
# The CA `etcd` issues the certificates. It keeps its name and its key in each chain, so those certificates stay valid.

# new_chain KIND NAME…: each CA signs the one before it, and the last is a root. All are valid for ten years
new_chain() (
  mkdir -p company && cd company || return
  local name above=
  for name in $(printf "$1-%s\n" "${@:2}" | tac); do
    [ -e "$name.key" ] || openssl ecparam -genkey -name prime256v1 -noout -out "$name.key"
    openssl req -x509 -key "$name.key" -subj "/CN=Acme ${name/-/ }" -days 3650 -out "$name.crt" \
      -addext keyUsage=critical,keyCertSign,cRLSign ${above:+-CA "$above.crt" -CAkey "$above.key"}
    cp "${above:-$name}.key" "$name.issuer"
    above=$name
  done
  for name in "${@:2}"; do cat "$1-$name.crt"; done >"$1-chain.pem"
)

# renewed_chain KIND: prints the last new chain
renewed_chain() { cat "company/$1-chain.pem"; }

# expiring KEY SECONDS: reads a certificate that this key has signed, and prints it with an expiry after this time
expiring() (
  key=$PWD/$1
  cd "$ROOT" && node test/e2e/pki/shorten.ts "$key" "$2"
)

# old_chain KIND NAME SECONDS CHAIN…: as if the cluster had been set up with this chain, in which the CA NAME expires after this time
old_chain() {
  local kind=$1 name pem machine
  new_chain "$kind" "${@:4}"
  for name in "${@:4}"; do
    pem=$(<"company/$kind-$name.crt")
    [ "$name" != "$2" ] || pem=$(expiring "company/$kind-$name.issuer" "$3" <<<"$pem")
    echo "ca:$kind $(openssl x509 -noout -fingerprint -sha256 <<<"$pem" | sed 's/.*=//; s/://g')" >>pki/main/serials
    echo "$pem"
  done >"$kind.pem"
  for machine in $(listed etcd); do at "$machine" sh -c "cat >/etc/etcd/ssl/$kind-ca.crt" <"$kind.pem"; done
  [ "$kind" = client ] || return 0
  for machine in $(listed lb); do at "$machine" sh -c 'cat >/etc/haproxy/etcd/client-ca.crt' <client.pem; done
  for name in billing reports; do cp client.pem "pki/main/access/$name/ca.crt"; done
}

# Restarts the members, the load balancers and the clients, so that they use the files of old_chain.
load_chains() {
  local machine
  stop_default_client
  for machine in $(listed etcd); do at "$machine" systemctl restart --no-block etcd; done
  eventually 30 admin endpoint health
  for machine in $(listed lb); do at "$machine" systemctl reload haproxy; done
  clients_write
  restart_all_clients pki/main/access
}

# expire_certificates KIND: the certificates that 05-pki issues expire together with the CA that signs them
expire_certificates() {
  local key=company/$1-etcd.key machine file pem pairs=(peer)
  [ "$1" = peer ] || pairs=(server client)
  for machine in $(listed etcd); do
    for file in "${pairs[@]}"; do
      pem=$(at "$machine" cat "/etc/etcd/ssl/$file/tls.crt" | expiring "$key" 0)
      at "$machine" sh -c "cat >/etc/etcd/ssl/$file/tls.crt" <<<"$pem"
    done
  done
  [ "$1" = client ] || return 0
  file=/etc/haproxy/etcd/check/tls.pem
  for machine in $(listed lb); do
    pem=$(at "$machine" cat $file | expiring "$key" 0 && at "$machine" sed -n '/BEGIN.*KEY/,/END.*KEY/p' $file)
    at "$machine" sh -c "cat >$file && systemctl reload haproxy" <<<"$pem"
  done
  for file in pki/main/access/{billing/billing,reports/reports}.crt; do
    pem=$(expiring "$key" 0 <"$file")
    echo "$pem" >"$file"
  done
}
