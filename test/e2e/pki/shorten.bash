# Lets certificates expire sooner. They keep their key and their serial number. Needs lab.bash.

# shortened CA SECONDS: reads a certificate from the client or peer CA, and prints it
shortened() { (cd "$ROOT" && node test/e2e/pki/shorten.ts "test/lab/pki/$LAB/$1-ca.key" "$2"); }

# shorten_client NAME SECONDS
shorten_client() {
  local file=$ROOT/test/lab/pki/$LAB/access/$1/$1.crt pem
  pem=$(shortened client "$2" <"$file") && echo "$pem" >"$file"
}

# shorten_on HOST FILE CA SECONDS
shorten_on() {
  local pem
  pem=$(on "$1" cat "$2" | shortened "$3" "$4") && on "$1" tee "$2" <<<"$pem" >/dev/null
}
