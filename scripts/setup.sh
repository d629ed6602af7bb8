#!/bin/sh
# Usage: setup.sh [--no-image | --tests | --release-tests]
# Installs missing system and npm packages, then builds Paddock and the mini image. Needs sh and node. Safe to repeat.
# --tests adds the tools of the tests, and --release-tests also adds those of the release tier, and builds the debian image.
# Without apt, it only checks the system packages and builds no image.
set -eu
root=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
cd "$root"
PATH=$PATH:/usr/sbin:/sbin
export PATH
PADDOCK_CACHE=${PADDOCK_CACHE:-$root/.cache/paddock}
export PADDOCK_CACHE

say() { printf 'setup: %s\n' "$*"; }
die() { printf 'setup: %s\n' "$*" >&2; exit 1; }

missing=''
# need PACKAGE FILE_OR_PROGRAM: adds PACKAGE to $missing if the file or program is not found.
need() {
  case $2 in
    /*) [ -e "$2" ] && return 0 ;;
    *) command -v "$2" >/dev/null 2>&1 && return 0 ;;
  esac
  case " $missing " in *" $1 "*) ;; *) missing="$missing $1" ;; esac
}

need_packages() {
  missing=''
  need_system_packages
  [ "$wanted" != tests ] || need_test_packages
  [ "$option" != --release-tests ] || need_release_test_packages
}

need_system_packages() {
  case $(uname -m) in
    aarch64 | arm64) need qemu-system-arm qemu-system-aarch64; need qemu-efi-aarch64 /usr/share/AAVMF ;;
    *) need qemu-system-x86 qemu-system-x86_64; need ovmf /usr/share/OVMF ;;
  esac
  need qemu-utils qemu-img
  need openssh-client ssh
  need mtools mcopy
  need e2fsprogs mke2fs
  need cpio cpio
  need xz-utils xz
  need zstd zstd
  need ca-certificates /etc/ssl/certs/ca-certificates.crt
}

# Tools for the checks and tests. A test that is skipped for lack of a tool fails `npm run verify`.
need_test_packages() {
  need curl curl
  need mount mount
  need kmod depmod
  need qemu-system-arm qemu-system-aarch64
  need qemu-efi-aarch64 /usr/share/AAVMF
  need sqlite3 sqlite3
  need strace strace
  need procps ps
  need lsof lsof
  need libarchive-tools bsdtar
  need shellcheck shellcheck
  need flake8 flake8
  need mypy mypy
  need dosfstools fsck.fat
  need file file
  need fish fish
  need tcsh tcsh
  need xfsprogs mkfs.xfs
  need faketime faketime
  need git git
  need ansible-core ansible-inventory
  need iproute2 ip
  need python3 python3
  need ruby ruby
  need openssl openssl
  need fdisk sfdisk
  need uidmap newuidmap
  need acl setfacl
  need systemd-standalone-tmpfiles systemd-tmpfiles
  need busybox busybox
  need mksh lksh
  need entr entr
  need openssh-sftp-server /usr/lib/openssh/sftp-server
  need btrfs-progs mkfs.btrfs
  # Debian 12 and Ubuntu 22.04 include virtiofsd in QEMU's packages.
  if apt-cache show virtiofsd 2>/dev/null | grep -q '^Package:'; then
    [ -e /usr/lib/qemu/virtiofsd ] || need virtiofsd /usr/libexec/virtiofsd
  fi
  # Some tests build the debian image.
  need mmdebstrap mmdebstrap
  need debian-archive-keyring /usr/share/keyrings/debian-archive-keyring.gpg
}

need_release_test_packages() {
  need tshark tshark
  need dpkg-dev dpkg-shlibdeps
  need lintian lintian
  need man-db man
  need rpm rpmbuild
  need zsh zsh
  need direnv direnv
  need rsync rsync
  need ansible-mitogen /usr/lib/python3/dist-packages/ansible_mitogen
  # The tests load Vagrant as a library of Debian's Ruby.
  need vagrant /usr/bin/vagrant
}

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"
  elif command -v sudo >/dev/null 2>&1; then sudo "$@"
  else die "sudo is not available; run as root: $*"
  fi
}

install_system_packages() {
  need_packages
  # The image build downloads packages, so it needs apt's package lists even if nothing has to be installed.
  lists=$(apt-cache show --no-all-versions busybox-static 2>/dev/null | head -n 1 || true)
  if [ -z "$missing" ] && [ -n "$lists" ]; then return 0; fi
  say 'reading the package lists (apt-get update)'
  as_root apt-get update -q >/dev/null
  # The lists say which packages this release has.
  need_packages
  [ -n "$missing" ] || return 0
  say "installing with apt:$missing"
  # shellcheck disable=SC2086
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends $missing >/dev/null
  need_packages
  [ -z "$missing" ] || die "still missing after the installation:$missing"
}

check_node() {
  command -v node >/dev/null 2>&1 || die 'node is missing; install Node.js 24'
  node scripts/lib/check-node.cjs
}

install_npm_packages() {
  if [ -f node_modules/.package-lock.json ] && [ -z "$(find package-lock.json -newer node_modules/.package-lock.json)" ]; then return 0; fi
  say 'installing npm packages'
  # The build and checks need development dependencies, even with NODE_ENV=production.
  npm ci --include=dev --no-fund --no-audit --loglevel=error
  touch node_modules/.package-lock.json
}

# build_image RECIPE DURATION
build_image() {
  # An existing image is rebuilt only if its recipe changed.
  if node dist/paddock.cjs image list --json 2>/dev/null | grep -q "\"local-$1\""; then
    node dist/paddock.cjs image build "$1" >/dev/null 2>&1 || node dist/paddock.cjs image build "$1"
  else
    say "building the $1 image ($2, once)"
    node dist/paddock.cjs image build "$1"
  fi
}

has_apt() {
  [ "$(uname -s)" = Linux ] || return 1
  for tool in apt-get apt-cache dpkg-deb; do command -v "$tool" >/dev/null 2>&1 || return 1; done
}

check_host() {
  report=$(node dist/paddock.cjs doctor 2>&1) && return 0
  printf '%s\n' "$report" >&2
  die 'this host cannot run labs yet; to install missing packages, run: npx paddock setup'
}

option=${1:-}
case $option in
  '') wanted=image ;;
  --no-image) wanted='built command' ;;
  --tests | --release-tests) wanted=tests ;;
  *) die "unknown option $1; use --no-image, --tests or --release-tests" ;;
esac
check_node
if has_apt; then
  install_system_packages
elif [ "$wanted" = tests ]; then
  need_packages
  [ -z "$missing" ] || die "apt-get is not available; install the equivalents of these Debian packages:$missing"
fi
install_npm_packages
node scripts/build.mjs --if-stale >/dev/null
if ! has_apt; then
  check_host
elif [ "$wanted" != 'built command' ]; then
  build_image mini 'about a minute'
  [ "$option" != --release-tests ] || build_image debian 'a few minutes'
fi
