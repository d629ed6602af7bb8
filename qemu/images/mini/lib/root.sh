# shellcheck shell=sh disable=SC2154,SC2034
# Assembles the root file system in $work/root. Sourced by build.sh.

# Kernel modules to install, with their dependencies. Built-in modules are skipped.
root_modules='virtio_net virtio_mem virtio_rng virtio_balloon virtio_scsi virtio_console virtiofs sd_mod evdev button
  vfat nls_cp437 nls_ascii nls_iso8859-1 nls_utf8 xfs overlay loop dm_mod tun'
initramfs_modules='virtio_pci virtio_blk'

make_root() {
  root=$work/root
  mkdir -p "$root/usr/bin" "$root/usr/lib/$triplet" "$root/usr/lib64"
  ln -s usr/bin "$root/bin"
  ln -s usr/bin "$root/sbin"
  ln -s bin "$root/usr/sbin"
  ln -s usr/lib "$root/lib"
  ln -s usr/lib64 "$root/lib64"
  for dir in proc sys dev run tmp root home mnt srv etc var/lib var/log var/empty var/tmp; do mkdir -p "$root/$dir"; done
  ln -s /run "$root/var/run"
  install_programs
  install_busybox
  install_modules
  cp -R "$recipe/root/." "$root/"
  sed -i "s/^ttyS0:/$console:/" "$root/etc/inittab"
  ln -s /proc/self/mounts "$root/etc/mtab"
  ln -s /run/resolv.conf "$root/etc/resolv.conf"
}

# Runs before install_busybox, which links only the names that are still free. The BusyBox shell prefers its applets to
# programs on PATH, so only the boot scripts use it.
install_programs() {
  for name in bash ping dropbear dropbearkey dropbearconvert dbclient ssh scp sudo e2fsck mke2fs mkfs.ext4 fsck.ext4 resize2fs \
    tune2fs dumpe2fs debugfs badblocks e2label chattr lsattr blkid flock resizepart; do
    file=$(find_program "$name") || die "the packages do not contain $name"
    cp -P "$file" "$root/usr/bin/$name"
  done
  for dir in usr/libexec/sudo usr/lib/sudo; do
    [ ! -d "$work/x/root/$dir" ] || { mkdir -p "$root/$dir" && cp -RP "$work/x/root/$dir/." "$root/$dir/"; }
  done
  cp "$(find "$work/x/root" -type f -name sftp-server | head -n 1)" "$root/usr/lib/sftp-server"
  mkdir -p "$root/usr/lib/$triplet/security"
  for name in pam_permit.so pam_deny.so; do
    cp "$(find "$work/x/root" -name "$name" | head -n 1)" "$root/usr/lib/$triplet/security/$name"
  done
  cp -L "$(find_library "${loader##*/}")" "$root/$loader"
  find "$root/usr" -type f \( -perm -100 -o -name '*.so*' \) ! -name 'ld-linux*' >"$work/programs"
  while read -r file; do install_libraries "$file"; done <"$work/programs"
  install_shell
}

# From 25.10 on, Ubuntu packages sudo as sudo.ws, and only the package's install script provides the usual name.
find_program() {
  for candidate in "$1" "$1.ws"; do
    find "$work/x/root" -path "*bin/$candidate" | head -n 1 | grep . && return 0
  done
  return 1
}

# lksh is a statically linked POSIX shell. Under TCG it starts ten times faster than a dynamically linked shell.
install_shell() {
  file=$(find_program lksh) || die 'the packages do not contain lksh'
  cp "$file" "$root/usr/bin/lksh"
  ln -s lksh "$root/usr/bin/sh"
}

# Copies every shared library that FILE needs, directly or indirectly.
install_libraries() {
  for name in $(needed_libraries "$1"); do
    if [ "$name" = "${loader##*/}" ] || [ -e "$root/usr/lib/$triplet/$name" ]; then continue; fi
    path=$(find_library "$name") || die "a library of $(basename "$1") is missing: $name"
    cp -L "$path" "$root/usr/lib/$triplet/$name"
    install_libraries "$path"
  done
}

find_library() {
  for dir in "usr/lib/$triplet" "lib/$triplet" usr/libexec/sudo usr/lib/sudo; do
    [ -e "$work/x/root/$dir/$1" ] || continue
    printf '%s\n' "$work/x/root/$dir/$1"
    return
  done
  return 1
}

# Prints the DT_NEEDED entries of a 64-bit little-endian ELF file. Unlike ldd, this works for a foreign architecture.
needed_libraries() {
  section_table=$(($(od -An -tu8 -j40 -N8 "$1")))
  section_count=$(($(od -An -tu2 -j60 -N2 "$1")))
  # Words 2, 7, 9 and 11 of a section header are its type (6 is dynamic), offset, size and string table.
  od -An -v -tu4 -w64 -j"$section_table" -N$((section_count * 64)) "$1" |
    awk '{ offset[NR - 1] = $7 } $2 == 6 { dynamic = $7 " " $9; link = $11 } END { if (dynamic) print dynamic, offset[link] }' |
    while read -r start size strings; do
      od -An -v -tu8 -w16 -j"$start" -N"$size" "$1" | while read -r tag value; do
        [ "$tag" != 1 ] || dd if="$1" bs=1 skip=$((strings + value)) count=256 2>/dev/null | tr '\0' '\n' | sed -n 1p
      done
    done
}

install_busybox() {
  cp "$guest_busybox" "$root/usr/bin/busybox"
  "$busybox" wget --help 2>&1 | grep -q -- '-T SEC' || install -m 755 "$recipe/wget" "$root/usr/bin/wget"
  install -m 755 "$recipe/cat" "$root/usr/bin/cat"
  "$busybox" --list >"$work/applets"
  while read -r applet; do
    case $applet in busybox | dpkg* | rpm* | linux32 | linux64) continue ;; esac
    [ -e "$root/usr/bin/$applet" ] || [ -L "$root/usr/bin/$applet" ] || ln -s busybox "$root/usr/bin/$applet"
  done <"$work/applets"
}

install_modules() {
  # depmod expects lib/modules, while packages use either /lib or /usr/lib.
  mkdir -p "$work/depmod/lib/modules"
  mv "$modules_from/$kernel_version" "$work/depmod/lib/modules/"
  tree=$work/depmod/lib/modules/$kernel_version
  rm -f "$tree/build" "$tree/source"
  decompress_modules
  # shellcheck disable=SC2086
  echo $initramfs_modules >"$work/initramfs-wanted"
  # shellcheck disable=SC2086
  echo $root_modules $initramfs_modules >"$work/root-wanted"
  (cd "$work/depmod" && "$busybox" depmod -b "$work/depmod" "$kernel_version") || die 'depmod failed'
  module_files "$work/root-wanted" | while read -r path; do
    mkdir -p "$root/usr/lib/modules/$kernel_version/$(dirname "$path")"
    cp "$tree/$path" "$root/usr/lib/modules/$kernel_version/$path"
  done
  for list in modules.builtin modules.order; do
    [ ! -f "$tree/$list" ] || cp "$tree/$list" "$root/usr/lib/modules/$kernel_version/"
  done
  "$busybox" depmod -b "$root" "$kernel_version" || die 'depmod failed'
}

# BusyBox loads only uncompressed modules.
decompress_modules() {
  find "$tree" -name '*.ko.*' >"$work/compressed"
  while read -r file; do
    case $file in
      *.xz) "$busybox" unxz "$file" ;;
      *.gz) "$busybox" gunzip "$file" ;;
      *.zst) command -v zstd >/dev/null || die_missing 'missing host tools: zstd; install it with: apt-get install zstd'; zstd -q -d --rm "$file" ;;
    esac
  done <"$work/compressed"
}

# Paths of the modules named in FILE, each after the modules it needs; names that are built in are skipped.
module_files() {
  tr ' ' '\n' <"$1" | while read -r name; do
    pattern=$(printf '%s' "$name" | sed 's/[-_]/[-_]/g')
    sed -n "s|^\(\(.*/\)\{0,1\}$pattern\.ko\): *\(.*\)|\1 \3|p" "$tree/modules.dep"
  done | awk '{ for (i = NF; i >= 1; i--) if (!seen[$i]++) print $i }'
}
