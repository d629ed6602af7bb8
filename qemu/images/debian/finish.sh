#!/bin/sh
# Runs inside the new system after package installation. Configures systemd units, creates the boot partition,
# deletes machine-specific files and exports the extended attributes. build.sh exports the sizes.
# shellcheck disable=SC2154
set -eu
trap '[ $? -eq 0 ] || echo "finish: stopped" >&2' EXIT
PATH=/usr/sbin:/usr/bin:/sbin:/bin
export PATH
# Only the serial console is used, because VGA output costs seconds under TCG. Hot-plugged memory is movable so that it
# can be unplugged.
command_line='root=LABEL=debian-root rw rootflags=noinit_itable console=ttyS0 quiet loglevel=4 panic=10 mitigations=off memhp_default_state=online_movable'

configure_units() {
  systemctl -q enable systemd-networkd.service systemd-resolved.service systemd-timesyncd.service ssh.service
  # Disable periodic jobs. fstrim is unnecessary because file systems are mounted with `discard`. A playbook may enable
  # them again, which fails for a masked unit.
  systemctl -q disable apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service fstrim.timer
  # The guest has no pstore, foreign binary formats or display.
  systemctl -q mask systemd-pstore.service modprobe@efi_pstore.service modprobe@drm.service systemd-binfmt.service proc-sys-fs-binfmt_misc.automount
  systemctl -q disable getty@tty1.service
}

make_boot_partition() {
  fat=/boot/boot.fat
  kernel=$(find /boot -maxdepth 1 -name 'vmlinuz-*' | sort -V | tail -n 1)
  truncate -s "${boot_mib}M" "$fat"
  # -H is the partition's start sector.
  mformat -i "$fat" -T $((boot_mib * 2048)) -h 16 -s 63 -H 2048 -N 44454249 -v DEBIANBOOT ::
  dir=$(mktemp -d)
  printf 'DEFAULT debian\nPROMPT 0\nTIMEOUT 0\nLABEL debian\n  LINUX /vmlinuz\n  INITRD /initrd.img\n  APPEND %s\n' "$command_line" >"$dir/syslinux.cfg"
  printf 'default debian.conf\ntimeout 0\n' >"$dir/loader.conf"
  printf 'title Debian\nlinux /vmlinuz\ninitrd /initrd.img\noptions %s\n' "$command_line" >"$dir/debian.conf"
  mmd -i "$fat" ::/EFI ::/EFI/BOOT ::/loader ::/loader/entries
  mcopy -i "$fat" "$kernel" ::/vmlinuz
  mcopy -i "$fat" "/boot/initrd.img-${kernel#/boot/vmlinuz-}" ::/initrd.img
  mcopy -i "$fat" "$dir/syslinux.cfg" ::/
  mcopy -i "$fat" /usr/lib/systemd/boot/efi/systemd-bootx64.efi ::/EFI/BOOT/BOOTX64.EFI
  mcopy -i "$fat" "$dir/loader.conf" ::/loader/loader.conf
  mcopy -i "$fat" "$dir/debian.conf" ::/loader/entries/debian.conf
  # This syslinux writes through mtools, so it needs no mount.
  syslinux --install "$fat"
  rm -r "$dir"
  mkdir -p /boot/efi
}

make_partition_table() {
  disk=/boot/first-mib
  truncate -s "${disk_mib}M" "$disk"
  # UEFI needs partition type EF, and the BIOS loader needs the active flag.
  sfdisk -q --no-reread --no-tell-kernel "$disk" <<EOF
label: dos
label-id: 0x44454249
start=1MiB, size=${boot_mib}MiB, type=ef, bootable
start=$((1 + boot_mib))MiB, type=83
EOF
  dd if=/usr/lib/syslinux/mbr/mbr.bin of="$disk" bs=440 count=1 conv=notrunc 2>/dev/null
  truncate -s 1M "$disk"
}

# The options that keep the build small must not affect the packages that a user installs.
restore_package_defaults() {
  rm /etc/apt/apt.conf.d/99mmdebstrap /etc/dpkg/dpkg.cfg.d/99mmdebstrap
  # update-alternatives fails if the directory of a manual page is missing.
  for section in 1 2 3 4 5 6 7 8; do mkdir -p "/usr/share/man/man$section"; done
}

clean() {
  rm -f /etc/ssh/ssh_host_*_key /etc/ssh/ssh_host_*_key.pub
  # An empty file makes systemd generate a machine ID without running its first-boot setup.
  : >/etc/machine-id
  rm -f /var/lib/dbus/machine-id /etc/hostname
  ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
  apt-get clean
  # Leave /tmp to mmdebstrap. Its apt configuration is there, and without it the final apt-get calls clean the host.
  rm -rf /var/lib/apt/lists/* /var/cache/debconf/*-old /var/log/*.log /var/log/apt /var/tmp/*
  # Keeps systemd from treating /usr as updated and rebuilding its caches on first boot.
  touch -r /usr /etc/.updated /var/.updated
}

# Only root can unpack file capabilities on the host, so lib/disk.sh sets all extended attributes with debugfs. This
# writes its commands, and a file for each value. SELinux labels come from the build host's policy and are left out.
export_attributes() {
  mkdir /boot/attributes
  find / -xdev -print0 | python3 -I -B -c '
import os, sys
count = 0
with open("/boot/attributes/commands", "w") as commands:
    for path in sys.stdin.read().split("\0")[:-1]:
        if path != "/" and os.path.ismount(path):
            continue
        for name in os.listxattr(path, follow_symlinks=False):
            if name == "security.selinux":
                continue
            count += 1
            with open(f"/boot/attributes/{count}", "wb") as value:
                value.write(os.getxattr(path, name, follow_symlinks=False))
            print(f"ea_set -f attributes/{count} \"{path}\" \"{name}\"", file=commands)
'
}

configure_units
make_boot_partition
make_partition_table
restore_package_defaults
clean
export_attributes
