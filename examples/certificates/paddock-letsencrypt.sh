#!/bin/bash
# Lets a Paddock lab stand in for Let's Encrypt. Provisioning steps run this script as root, inside the nodes:
#   server    installs Pebble, the test server of Let's Encrypt, behind nginx. It needs Debian or Ubuntu.
#   client    trusts that server, and replaces the accounts that it has forgotten.
set -euo pipefail
shopt -s nullglob
umask 022

readonly production=acme-v02.api.letsencrypt.org staging=acme-staging-v02.api.letsencrypt.org
readonly state=/var/lib/paddock-letsencrypt program=/usr/local/sbin/paddock-letsencrypt
readonly lifetime_days=3650

set_up_server() {
  apt-get update -q
  DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends -o DPkg::Lock::Timeout=600 \
    -o DPkg::Use-Pty=0 pebble nginx curl openssl
  install -D -m 755 "$0" "$program"
  mkdir -p "$state"
  cd "$state"
  [ -s server.pem ] || create_keys
  configure_pebble
  configure_nginx
  systemctl daemon-reload
  systemctl enable --quiet pebble
  systemctl restart pebble nginx
}

create_keys() {
  local request=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days "$lifetime_days")
  "${request[@]}" -keyout root.key -out root.pem -subj "/CN=Paddock lab root $(openssl rand -hex 4)" \
    -addext keyUsage=critical,keyCertSign,cRLSign
  "${request[@]}" -keyout server.key -out server.pem -subj "/CN=$production" -CA root.pem -CAkey root.key \
    -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=DNS:$production,DNS:$staging,IP:127.0.0.1"
}

configure_pebble() {
  cat >pebble.json <<END
{"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
            "certificate": "server.pem", "privateKey": "server.key"}}
END
  # The variables accept every challenge, and turn off the random behavior with which Pebble tests a client.
  cat >/etc/systemd/system/pebble.service <<END
[Unit]
Description=Stand-in for Let's Encrypt
Before=nginx.service

[Service]
WorkingDirectory=$state
RuntimeDirectory=pebble
Environment=PEBBLE_VA_ALWAYS_VALID=1 PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=100
ExecStart=/usr/bin/pebble -config pebble.json
ExecStartPost=$program cross-sign
TimeoutStartSec=10min
Restart=on-failure

[Install]
WantedBy=multi-user.target
END
}

configure_nginx() {
  cat >/etc/nginx/sites-available/default <<END
server {
  listen 80 default_server;
  listen 443 ssl default_server;
  ssl_certificate $state/server.pem;
  ssl_certificate_key $state/server.key;
  proxy_set_header Host \$http_host;

  location / {
    proxy_pass https://127.0.0.1:14000;
    addition_types application/pem-certificate-chain;
    add_after_body /cross-signed.pem;
  }
  location = /directory { proxy_pass https://127.0.0.1:14000/dir; }
  location = /cross-signed.pem { root /run/pebble; }
  location = /root.pem { root $state; }
}
END
}

# Pebble creates a new root at each start. The lab's root signs it, and nginx appends the result to every chain, so the
# nodes need to trust only the lab's root.
cross_sign() {
  curl --silent --fail --noproxy '*' --retry 300 --retry-delay 1 --retry-connrefused --cacert root.pem \
    https://127.0.0.1:15000/roots/0 |
    openssl x509 -CA root.pem -CAkey root.key -days "$lifetime_days" -out /run/pebble/cross-signed.pem
}

set_up_client() {
  local root name
  root=$(download_root) || fail "$production does not answer as the lab's stand-in. Start its node with: paddock up"
  # A recreated server has a new root. The earlier roots stay, so that their certificates remain valid.
  name=paddock-letsencrypt-$(sha256sum <<<"$root" | cut -c 1-8).crt
  if command -v update-ca-trust >/dev/null; then
    echo "$root" >"/etc/pki/ca-trust/source/anchors/$name"
    update-ca-trust extract
    share_trust_store /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem
  elif command -v update-ca-certificates >/dev/null; then
    add_to_debian_store "$name" "$root"
    share_trust_store /etc/ssl/certs/ca-certificates.crt
  else
    fail 'this node has no trust store. Install ca-certificates in an earlier step'
  fi
  replace_accounts
}

# update-ca-certificates takes minutes under emulation, so it runs only if it has hooks, such as the one for Java.
add_to_debian_store() {
  local file=/usr/local/share/ca-certificates/$1 link=${1%.crt}.pem root=$2 hooks=(/etc/ca-certificates/update.d/*)
  [[ $(</etc/ssl/certs/ca-certificates.crt) != *"$root"* ]] || return 0
  echo "$root" >"$file"
  if [ ${#hooks[@]} -gt 0 ]; then
    update-ca-certificates
  else
    ln -sf "$file" "/etc/ssl/certs/$link"
    ln -sf "$link" "/etc/ssl/certs/$(openssl x509 -hash -noout -in "$file").0"
    echo "$root" >>/etc/ssl/certs/ca-certificates.crt
  fi
}

# Uses only Bash, because installing curl could hide that a playbook forgets to install it.
download_root() {
  {
    printf 'GET /root.pem HTTP/1.0\r\n\r\n' >&3
    timeout 60 sed -n '/^-----BEGIN CERTIFICATE/,/^-----END/p' <&3 | grep .
  } 3<>"/dev/tcp/$production/80"
}

# Python packages from pip, and Node.js, bring their own trust stores unless a variable names another.
share_trust_store() {
  local variables=("REQUESTS_CA_BUNDLE=$1" "NODE_EXTRA_CA_CERTS=$1") file=/etc/paddock-letsencrypt.env each
  export "${variables[@]}"
  printf '%s\n' "${variables[@]}" >"$file"
  for each in "${variables[@]}"; do grep -qsxF "$each" /etc/environment || echo "$each" >>/etc/environment; done
  # Debian's sudo does not read /etc/environment. Ubuntu's does, but its newer sudo lacks this setting.
  if visudo -cqf - <<<"Defaults env_file=$file" 2>/dev/null; then
    install -m 440 /dev/stdin /etc/sudoers.d/paddock-letsencrypt <<<"Defaults env_file=$file"
  fi
  mkdir -p /etc/systemd/system.conf.d
  printf '[Manager]\nDefaultEnvironment=%s\n' "${variables[*]}" >/etc/systemd/system.conf.d/paddock-letsencrypt.conf
  systemctl daemon-reload
}

# Pebble keeps its accounts only in memory. Certificates and their keys are not touched.
replace_accounts() {
  local server each
  for server in "$production" "$staging"; do
    for each in /etc/letsencrypt/accounts/"$server"/*; do
      rm -rf "$each"
      # `certbot renew` does not register by itself.
      PATH=$PATH:/snap/bin:/opt/certbot/bin certbot register --non-interactive --agree-tos \
        --register-unsafely-without-email --server "https://$server/directory"
    done
    for each in /var/lib/caddy/.local/share/caddy/acme/"$server"-*; do
      rm -rf "$each"
      systemctl try-restart caddy
    done
  done
  for each in /etc/letsencrypt/renewal/*.conf; do sed -i '/^account *=/d' "$each"; done
}

fail() {
  echo "$1" >&2
  exit 1
}

# The lab's root must never become trusted on the computer that runs Paddock.
[ -n "${PADDOCK_STEP:-}" ] || [ "$0" = "$program" ] || fail 'run this script only in a node, as a provisioning step'
case ${1:-} in
  server) set_up_server ;;
  client) set_up_client ;;
  cross-sign) cross_sign ;;
  *) fail "usage: $0 server|client" ;;
esac
