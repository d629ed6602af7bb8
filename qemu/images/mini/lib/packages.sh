# shellcheck shell=sh disable=SC2154,SC2034
# Resolves and downloads packages, and unpacks them into $work/x. Sourced by build.sh.

# Programs installed in the guest. library_closure adds their libraries.
guest_packages='busybox-static bash mksh dropbear-bin openssh-client openssh-sftp-server iputils-ping e2fsprogs util-linux sudo
  libpam-modules'
# Boot loaders, used at build time only.
boot_packages=systemd-boot-efi
if boots_with_bios; then boot_packages="syslinux syslinux-common $boot_packages"; fi
# The apt configuration file of a cross build.
apt_config=''

check_tools() {
  missing='' install=''
  need apt-get apt
  need apt-cache apt
  need dpkg-deb dpkg
  [ -z "$missing" ] || die_unsupported_host
  need mformat mtools
  need mcopy mtools
  need mke2fs e2fsprogs
  need debugfs e2fsprogs
  need qemu-img qemu-utils
  [ -z "$missing" ] || die_missing "missing host tools:$missing; install them with: apt-get install$install"
}

# need PROGRAM PACKAGE
need() {
  command -v "$1" >/dev/null 2>&1 && return
  missing="$missing $1"
  case " $install " in *" $2 "*) ;; *) install="$install $2" ;; esac
}

# Sets $busybox to a BusyBox that runs on the host. It has the same applets as that of the guest.
fetch_host_busybox() {
  has_package_lists || die_missing 'apt has no package lists for this release; fetch them as root with: apt-get update'
  fetch_packages busybox-static
  read -r _ file _ <"$work/uris"
  dpkg-deb -x "$cache/packages/$file" "$work/host" || die "unpacking $file failed"
  busybox=$(find_busybox "$work/host")
}

# Switches apt to private lists of the guest's architecture, from the host's sources. The host's lists do not change.
fetch_foreign_lists() {
  mkdir -p "$work/apt/lists/partial"
  apt_config=$work/apt/config
  cat >"$apt_config" <<END
#clear APT::Architectures;
#clear APT::Update;
APT::Architecture "$arch";
APT::Architectures { "$arch"; };
APT::Sandbox::User "";
Acquire::Languages "none";
Dir::State::status "/dev/null";
Dir::Cache::pkgcache "pkgcache.bin";
END
  # A source that lacks the architecture fails the update, but another source may have the packages.
  run_apt apt-get update -q >"$work/apt-log" 2>&1 || true
  has_package_lists ||
    die_missing "apt found no $arch packages; check the network, and add an apt source for $arch if there is none (Ubuntu keeps arm64 in its ports archive). $(grep '^[EW]:' "$work/apt-log" | head -n 1)"
}

# run_apt PROGRAM ARGUMENT...
run_apt() {
  [ -z "$apt_config" ] || set -- "$@" -c "$apt_config" -o "Dir::State::Lists=$work/apt/lists" -o "Dir::Cache=$work/apt"
  "$@"
}

has_package_lists() { [ -n "$(run_apt apt-cache show --no-all-versions busybox-static:native 2>/dev/null)" ]; }

find_busybox() { find "$1" -type f -name busybox -perm -100 | head -n 1; }

# Sets $kernel_packages and $packages.
resolve_packages() {
  kernel_packages=''
  for meta in "linux-image-cloud-$arch" linux-image-virtual linux-image-kvm "linux-image-$arch"; do
    image=$(list_dependencies "$meta" | sed -n '/^linux-image-\(unsigned-\)\{0,1\}[0-9]/{p;q;}')
    [ -n "$image" ] || continue
    # Ubuntu and Debian 14 keep the modules in a package of their own, and Debian 14 also the kernel.
    parts=$(list_dependencies "$image" | sed -n -E '/^linux-(modules|binary)-[0-9]/p' | tr '\n' ' ')
    kernel_packages="$image $parts"
    break
  done
  [ -n "$kernel_packages" ] || die_missing "apt cannot find a kernel package (looked for linux-image-cloud-$arch, linux-image-virtual)"
  # Debian 13 ships resizepart in util-linux-extra, a package that some releases do not have.
  [ -z "$(list_dependencies util-linux-extra)" ] || guest_packages="$guest_packages util-linux-extra"
  # shellcheck disable=SC2086
  packages="$kernel_packages $boot_packages $(library_closure $guest_packages)"
}

# Names of the packages that PACKAGE depends on, the first of each list of alternatives.
list_dependencies() {
  run_apt apt-cache depends --important "$1" 2>/dev/null | sed -n 's/^ [ |]\(Pre\)\{0,1\}Depends: //p'
}

# Prints the given packages and their transitive library dependencies. Tools such as debconf never run in the guest.
library_closure() {
  run_apt apt-cache depends --recurse --important --no-conflicts --no-breaks --no-replaces --no-enhances "$@" 2>/dev/null |
    awk -v roots="$*" '
      /^[^ ]/ { package = $1; next }
      /^ [ |](Pre)?Depends: / {
        if (!alternative && $2 ~ /^(lib|zlib1g)/ && $2 !~ /^(libpam-runtime|libpam-modules-bin|libgcc-s1)$/) below[package] = below[package] " " $2
        alternative = /^ \|/
      }
      END {
        todo = roots
        while (todo != "") {
          next_round = ""
          count = split(todo, names, " ")
          for (i = 1; i <= count; i++) {
            if (names[i] in seen) continue
            seen[names[i]] = 1
            print names[i]
            next_round = next_round below[names[i]]
          }
          todo = next_round
        }
      }'
}

# Downloads each given package whose current version is not in the cache, and lists all of them in $work/uris.
fetch_packages() {
  mkdir -p "$cache/packages"
  wanted=''
  run_apt apt-get download -q --print-uris "$@" >"$work/uris" 2>"$work/apt-error" ||
    die_missing "apt cannot find every package: $(tail -n 1 "$work/apt-error")"
  while read -r _ file _ hash; do
    has_checksum "$cache/packages/$file" "$hash" || wanted="$wanted ${file%%_*}"
  done <"$work/uris"
  [ -n "$wanted" ] || return 0
  mkdir -p "$work/download"
  # apt checks every download against the signed lists; a file reaches the cache only after that.
  # shellcheck disable=SC2086
  (cd "$work/download" && run_apt apt-get download -q -o APT::Sandbox::User= $wanted >"$work/apt-log" 2>&1) ||
    die "downloading packages failed: $(grep '^E:' "$work/apt-log" | tail -n 1)"
  mv "$work"/download/*.deb "$cache/packages/"
}

# has_checksum FILE ALGORITHM:HEX. apt prints the strongest checksum of the index.
has_checksum() {
  case $2 in SHA512:*) sum=sha512sum ;; *) sum=sha256sum ;; esac
  [ -f "$1" ] && [ "$("$sum" <"$1" | cut -d ' ' -f 1)" = "${2#*:}" ]
}

# Unpacks into $work/x/root (guest), $work/x/kernel and $work/x/boot; sets $kernel_version.
unpack_packages() {
  mkdir -p "$work/x/root" "$work/x/kernel" "$work/x/boot"
  while read -r _ file _; do
    case " $kernel_packages " in *" ${file%%_*} "*) to=kernel ;; *)
      case " $boot_packages " in *" ${file%%_*} "*) to=boot ;; *) to=root ;; esac ;;
    esac
    dpkg-deb -x "$cache/packages/$file" "$work/x/$to" || die "unpacking $file failed"
  done <"$work/uris"
  if [ -d "$work/x/kernel/usr/lib/modules" ]; then modules_from=$work/x/kernel/usr/lib/modules; else modules_from=$work/x/kernel/lib/modules; fi
  kernel_version=$(ls "$modules_from")
  guest_busybox=$(find_busybox "$work/x/root")
}
