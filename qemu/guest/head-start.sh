# shellcheck shell=dash
# Work that the boot hook of a first boot does early, so that the first login and guest setup need not wait for it.

# head_start LINES: each line is `xfs` or `no-passwords`.
head_start() {
  case $1 in *xfs*) preload_xfs ;; esac
  case $1 in *no-passwords*) disable_ssh_passwords /etc/ssh /usr/lib/python3*/*-packages/cloudinit/ssh_util.py ;; esac
}

# Loading the module takes longer than all the rest of guest setup. Here it uses a second CPU, or the pauses of cloud-init.
preload_xfs() {
  command -v mkfs.xfs >/dev/null && [ ! -d /sys/module/xfs ] || return 0
  nice modprobe xfs </dev/null >/dev/null 2>&1 &
}

# disable_ssh_passwords SSH_DIRECTORY CLOUD_INIT_SOURCE...: writes the file that cloud-init would write later, after which
# it would restart the SSH server during the first login. Older versions of cloud-init edit sshd_config instead.
disable_ssh_passwords() {
  local config="$1/sshd_config" file="$1/sshd_config.d/50-cloud-init.conf"
  shift
  [ -d "$config.d" ] && [ ! -e "$file" ] || return 0
  grep -qsxF "Include $config.d/*.conf" "$config" && grep -qsF "${file##*/}" "$@" || return 0
  (umask 077 && echo 'PasswordAuthentication no' >"$file")
}
