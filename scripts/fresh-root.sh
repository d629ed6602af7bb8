#!/bin/sh
# Usage: sudo scripts/fresh-root.sh [--keep] [VERIFY_ARGUMENT...]
# Runs `npm run demo` and `npm run verify` as a new user would: in a new Debian 13 root that has only Node.js, npm, Git
# and sudo, as an ordinary user, in a shallow clone of HEAD. The kernel denies user namespaces in a chroot.
# Needs a Debian host on which `npm run verify` has installed mmdebstrap. --keep leaves the root for inspection.
set -eu
umask 022
PATH=$PATH:/usr/sbin:/sbin
checkout=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)

say() { printf 'fresh-root: %s\n' "$*"; }
die() { say "$@" >&2; exit 1; }

# in_root USER SCRIPT [ARGUMENT...]: the mounts and the processes of the script end with it.
in_root() {
  user=$1 script=$2
  shift 2
  # shellcheck disable=SC2016 # The inner shell expands the variables.
  unshare --mount --pid --fork --kill-child sh -ec '
    trap "exit 130" INT TERM
    mount --bind "$0" "$0"
    mount -t proc proc "$0/proc"
    mount -t sysfs -o ro sysfs "$0/sys"
    mount -t devpts -o newinstance,ptmxmode=666 devpts "$0/dev/pts"
    mount -t tmpfs tmpfs "$0/dev/shm"
    chroot "$0" "$@"
    exit' "$root" \
    setpriv --reuid "$user" --regid "$user" --init-groups --reset-env \
    env LANG=C.UTF-8 NODE_EXTRA_CA_CERTS=/etc/host-certificates.crt \
    ${http_proxy:+"http_proxy=$http_proxy"} ${https_proxy:+"https_proxy=$https_proxy"} \
    ${npm_config_registry:+"npm_config_registry=$npm_config_registry"} \
    sh -ec "$script" sh "$@"
}

install_root() {
  sh "$checkout/test/lab/hosts/build-debian-root.sh" trixie "$root"
  cp /etc/resolv.conf /etc/hosts "$root/etc/"
  cp /etc/ssl/certs/ca-certificates.crt "$root/etc/host-certificates.crt"
  # The root shares the network of the host, so its packages must not start services.
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
  chmod +x "$root/usr/sbin/policy-rc.d"
  echo 'tester:x:1700:1700::/home/tester:/bin/sh' >>"$root/etc/passwd"
  echo 'tester:x:1700:' >>"$root/etc/group"
  echo 'tester:*:::::::' >>"$root/etc/shadow"
  git clone --quiet --config advice.detachedHead=false --depth 1 --no-local "$checkout" "$root/home/tester/paddock"
  in_root root '
    apt-get update -q >/dev/null
    DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends nodejs npm git sudo >/dev/null
    rm -r /var/lib/apt/lists/*
    printf "%s\n" "tester ALL=(ALL) NOPASSWD: ALL" "Defaults env_keep += \"http_proxy https_proxy\"" >/etc/sudoers.d/tester
    chown -R tester: /home/tester'
}

[ "$(id -u)" -eq 0 ] || die 'creating a root needs privileges; run this script with sudo'
command -v mmdebstrap >/dev/null || die 'mmdebstrap is missing; install it with apt'
# The directory is private, because the user inside it has sudo without a password.
directory=$(mktemp -d /var/tmp/paddock-fresh-XXXXXX)
root=$directory/root
if [ "${1:-}" = --keep ]; then
  shift
else
  trap 'rm -rf --one-file-system "$directory"' EXIT
fi
trap 'exit 130' INT TERM

say "installing Debian 13 in $root"
install_root
in_root tester '! unshare --user true 2>/dev/null' || die 'user namespaces are not denied in the new root'
in_root tester '
  cd ~/paddock
  npm run demo
  npm run demo -- --down
  npm run verify -- "$@"' "$@"
