# shellcheck shell=sh disable=SC2154,SC2034
# Builds the initramfs and the boot partition, $work/boot.fat. Sourced by build.sh.

# Only the serial console is used, because VGA output costs seconds under TCG. Hot-plugged memory is movable so that it
# can be unplugged. Auditing is off because it takes a third of sudo's run time.
command_line="console=$console quiet loglevel=4 audit=0 rw panic=10 mitigations=off memhp_default_state=online_movable"

make_initramfs() {
  tree_cpio=$work/initramfs
  mkdir -p "$tree_cpio/bin" "$tree_cpio/modules" "$tree_cpio/dev" "$tree_cpio/proc" "$tree_cpio/sys" "$tree_cpio/new"
  cp "$guest_busybox" "$tree_cpio/bin/busybox"
  cp "$recipe/initramfs/init" "$tree_cpio/init"
  chmod 755 "$tree_cpio/init"
  number=10
  # shellcheck disable=SC2046
  for path in $(module_files "$work/initramfs-wanted"); do
    cp "$tree/$path" "$tree_cpio/modules/$number-$(basename "$path")"
    number=$((number + 1))
  done
  find "$tree_cpio" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  # Omit the host's inode numbers to keep the archive reproducible. This needs BusyBox 1.34 or newer.
  renumber=
  if "$busybox" cpio --help 2>&1 | grep -q -e --renumber-inodes; then renumber='--ignore-devno --renumber-inodes'; fi
  # Not compressed: unpacking costs more under emulation than reading three megabytes.
  # shellcheck disable=SC2086
  (cd "$tree_cpio" && find . | sort | "$busybox" cpio -o -H newc -R 0:0 $renumber 2>/dev/null) >"$work/initrd.img"
}

# Debian 14 keeps the kernel beside its modules, which install_modules has moved to $tree.
find_kernel() { find "$work/x/kernel" "$tree" -type f \( -name 'vmlinuz-*' -o -name vmlinuz \) | head -n 1 | grep .; }

# One FAT file system serves both firmwares: syslinux for BIOS, systemd-boot for UEFI.
make_boot_partition() {
  fat=$work/boot.fat
  "$busybox" truncate -s $((boot_sectors * 512)) "$fat"
  mformat -i "$fat" -T "$boot_sectors" -h 16 -s 63 -H "$boot_start" -N 4d494e49 -v MINIBOOT ::
  kernel=$(find_kernel) || die 'the packages do not contain a kernel'
  # Ubuntu compresses its arm64 kernel with gzip, which UEFI cannot load.
  if "$busybox" gunzip -c "$kernel" >"$work/vmlinuz" 2>/dev/null; then
    touch -r "$kernel" "$work/vmlinuz"
    kernel=$work/vmlinuz
  fi
  printf 'DEFAULT mini\nPROMPT 0\nTIMEOUT 0\nLABEL mini\n  LINUX /vmlinuz\n  INITRD /initrd.img\n  APPEND %s\n' "$command_line" >"$work/syslinux.cfg"
  printf 'default mini.conf\ntimeout 0\n' >"$work/loader.conf"
  printf 'title mini\nlinux /vmlinuz\ninitrd /initrd.img\noptions %s\n' "$command_line" >"$work/mini.conf"
  efi=$(find "$work/x/boot" -name "$efi_loader" | head -n 1)
  [ -n "$efi" ] || die "the packages do not contain $efi_loader"
  for file in syslinux.cfg loader.conf mini.conf initrd.img; do touch -d "@$SOURCE_DATE_EPOCH" "$work/$file"; done
  mmd -i "$fat" ::/EFI ::/EFI/BOOT ::/loader ::/loader/entries
  mcopy -m -i "$fat" "$kernel" ::/vmlinuz
  mcopy -m -i "$fat" "$work/initrd.img" "$work/syslinux.cfg" ::/
  mcopy -m -i "$fat" "$efi" "::/EFI/BOOT/$efi_default"
  mcopy -m -i "$fat" "$work/loader.conf" ::/loader/loader.conf
  mcopy -m -i "$fat" "$work/mini.conf" ::/loader/entries/mini.conf
  boots_with_bios || return 0
  # This syslinux writes through mtools, so it needs no mount.
  "$work/x/boot/usr/bin/syslinux" --install "$fat" || die 'syslinux did not install its loader'
}
