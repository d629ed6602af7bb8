# shellcheck shell=sh disable=SC2154,SC2034
# Writes the disk: MBR, boot partition, then the root partition, which is last so that it can grow. Sourced by build.sh.

# Skips device nodes: creating them needs root, and the guest's kernel provides them.
unpack_root() {
  root=$work/root
  mkdir "$root"
  tar -C "$root" --exclude='./dev/*' -xpf "$work/root.tar" --no-same-owner --delay-directory-restore
  tar -tvf "$work/root.tar" --numeric-owner --exclude='./dev/*' | awk '$2 != "0/0"' |
    sed "s|^h\(.*\) link to .*|h\1|; s|^l\(.*\) -> .*|l\1|" >"$work/owned"
  mv "$root/boot/boot.fat" "$work/boot.fat"
  mv "$root/boot/first-mib" "$work/disk.raw"
  mv "$root/boot/attributes" "$work/attributes"
  rm "$work/root.tar"
}

make_disk() {
  disk=$work/disk.raw
  truncate -s "${disk_mib}M" "$disk"
  dd if="$work/boot.fat" of="$disk" bs=1M seek=1 conv=notrunc,sparse 2>/dev/null
  make_root_filesystem
  dd if="$work/root.ext4" of="$disk" bs=1M seek=$((1 + boot_mib)) conv=notrunc,sparse 2>/dev/null
  qemu-img convert -O qcow2 -o compat=1.1,lazy_refcounts=off "$disk" "$work/debian.qcow2"
  mv "$work/debian.qcow2" "$output"
}

make_root_filesystem() {
  truncate -s "$((disk_mib - 1 - boot_mib))M" "$work/root.ext4"
  # One inode per 32 KiB limits the lazily initialized inode tables of a 64 GiB disk to 512 MiB.
  mke2fs -q -F -t ext4 -b 4096 -L debian-root -U 64656269-616e-4000-8000-000000000001 -i 32768 -m 1 \
    -E hash_seed=64656269-616e-4000-8000-000000000002,lazy_itable_init=1,root_owner=0:0,no_copy_xattrs \
    -d "$root" "$work/root.ext4" >"$work/log" 2>&1 ||
    die "mke2fs failed: $(tail -n 1 "$work/log")"
  restore_ownership
  # File capabilities and ACLs, as finish.sh exported them.
  edit_root_filesystem attributes/commands
}

# mke2fs -d copies the build user's IDs. Assign every inode to root, then restore the other owners from the archive.
restore_ownership() {
  {
    # Files unpacked by root already have the right owner.
    [ "$mode" = root ] || (cd "$root" && find . -mindepth 1) | sed 's/^\.//; s/.*/sif "&" uid 0\nsif "&" gid 0/'
    printf 'sif /lost+found uid 0\nsif /lost+found gid 0\n'
    sed -E 's|^[^ ]+ +([0-9]+)/([0-9]+) +[0-9]+ [^ ]+ [^ ]+ \.(/.*[^/])/?$|sif "\3" uid \1\nsif "\3" gid \2|' "$work/owned"
  } >"$work/ownership"
  edit_root_filesystem ownership
}

# edit_root_filesystem COMMAND_FILE: runs debugfs in $work. A command that fails is reported only on stderr.
edit_root_filesystem() {
  (cd "$work" && debugfs -w -f "$1" root.ext4) >/dev/null 2>"$work/log" || die "debugfs failed: $(tail -n 1 "$work/log")"
  problem=$(grep -v '^debugfs [0-9]' "$work/log" | head -n 1)
  [ -z "$problem" ] || die "debugfs failed: $problem"
}
