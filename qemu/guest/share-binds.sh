# shellcheck shell=dash
# Adds and removes the bind mounts inside a share. Each function is safe to repeat.

# bind_directory SOURCE TARGET: prints `mounted` if the mount is new.
bind_directory() {
  # shellcheck disable=SC3013  # dash and BusyBox have -ef
  [ "$2" -ef "$1" ] || { mount --bind "$1" "$2" && printf 'mounted '; }
}

# mount_git_directory TAG RELATIVE_PATH TARGET: TAG is that of the share's uncached server.
mount_git_directory() {
  local tag="$1" path="$2" target="$3" options=defaults
  [ ! -e /sys/fs/selinux/enforce ] || options=context=system_u:object_r:nfs_t:s0
  if ! grep -q "^$tag /run/paddock-git/$tag " /proc/self/mounts; then
    mkdir -p "/run/paddock-git/$tag" && mount -t virtiofs -o "$options" "$tag" "/run/paddock-git/$tag" || return
  fi
  bind_directory "/run/paddock-git/$tag/$path" "$target"
}

# unmount_others TAG KEPT: unmounts the binds of guest_dirs and Git directories from a share, unless KEPT has their path
# as a line, escaped as in the mount table. A mount can follow a directory that the host has renamed.
unmount_others() {
  local path
  KEPT=$2 awk -v tag="$1" '
    BEGIN { for (n = split(ENVIRON["KEPT"], lines, "\n"); n > 0; n--) kept[lines[n]] }
    $(NF - 1) == tag && $4 == "/" { share[$1] = $5 }
    index($4, "/paddock/guest-dirs/") || $(NF - 1) ~ /^paddock-git-/ { parent[$5] = $2 }
    END { for (path in parent) if (parent[path] in share && !(substr(path, length(share[parent[path]]) + 2) in kept)) print path }
  ' /proc/self/mountinfo | sed 's/\\/\\0/g' | while IFS= read -r path; do umount -l "$(printf %b "$path")" || :; done
}
