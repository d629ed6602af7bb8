# shellcheck shell=dash
# The bind mounts of a share: `same_path`, and the directories of `guest_dirs`.
# Global SHARE_PATH: the mount point of the share that these binds belong to.

# remove_old_binds INPUT: unmounts the binds of fstab that the stage's input no longer has. A guest boots once more with
# its old fstab after its shares have changed.
remove_old_binds() {
  local input="$1" target type options
  [ -f /etc/fstab ] || return 0
  sed -n '/^# paddock shares begin/,/^# paddock shares end/p' /etc/fstab | while read -r _ target type options _; do
    [ "$type" = none ] || continue
    unescape_mount_path "$target"
    if grep -qxF -e "dir - - $REPLY" -e "same - - $REPLY" "$input"; then continue; fi
    umount -l "$REPLY" 2>/dev/null
    # The login user owns this mount point, which may now be the main checkout of make_git_mount_point.
    case $options in *rbind*) rmdir "$REPLY" 2>/dev/null ;; esac
  done
  return 0
}

# discard_foreign_builds PATH USER: the step of `init dev` keeps Cargo's outputs in the home directory.
discard_foreign_builds() {
  discard_foreign_build "$GUEST_DIRS$1" "$1"
  find_account "$2"
  discard_foreign_build "${REPLY#* }/.cache/target" "${REPLY#* }/.cache/target"
}

# discard_foreign_build DIRECTORY NAME: a virtual environment names the path of its checkout. Cargo, CMake, Maven and make
# compare only times, so they would take another checkout's newer outputs for current. The rename keeps a part from surviving.
discard_foreign_build() {
  local discarded="$1.paddock-discarded" marker
  marker=$(find "$1" -maxdepth 2 -name node_modules -prune -o \( -name pyvenv.cfg -o -name .rustc_info.json \
    -o -name CMakeCache.txt -o -name maven-status -o -name '*.o' \) -print 2>/dev/null | head -n 1)
  rm -rf "$discarded"
  [ -n "$marker" ] || return 0
  if mv "$1" "$discarded"; then
    repair "$2 starts empty, because it was built for another checkout"
    rm -rf "$discarded"
  else
    warn "$2: was built for another checkout, and cannot be emptied"
  fi
}

# make_git_mount_point PATH USER: the main checkout belongs to root, so that Git refuses it. It has no files here, and
# `git commit -a` would record their deletion for the host too.
make_git_mount_point() {
  local checkout="${1%/.git}"
  make_directory "${checkout%/*}" "$2" /dev/null && mkdir -p "$1"
}

# prepare_guest_dir PATH USER: the host has created the mount point, unless it has a file or a link there.
prepare_guest_dir() {
  local path="$1" user="$2"
  if [ ! -d "$path" ] || [ -L "$path" ] || [ "$(readlink -f "$path")" != "$(readlink -f "$SHARE_PATH")${path#"$SHARE_PATH"}" ]; then
    warn "$path: is not a directory on the host, so guest_dirs does not apply to it"
  elif mount_guest_dir "$user" "$path" >"$WORK_DIR/output" 2>&1; then
    print_bind_entry "$GUEST_DIRS$path" "$path" bind
  else
    warn "$path: the directory of guest_dirs is not mounted ($(last_error))"
  fi
}

# prepare_same_path PATH USER: call it after prepare_guest_dir, because the bind includes those mounts.
prepare_same_path() {
  local path="$1" user="$2" hidden_file
  # shellcheck disable=SC3013  # dash and BusyBox have -ef
  if [ ! "$path" -ef "$SHARE_PATH" ]; then
    # A boot binds the bare mount point if the share is missing.
    if grep -qF " $(mount_table_path "$SHARE_PATH") $(mount_table_path "$path") " /proc/self/mountinfo; then umount -l "$path"; fi
    hidden_file=$(timeout 10 find "$path/" -xdev ! -type d ! \( -name .git -size 0 \) 2>/dev/null | head -n 1)
    if [ -n "$hidden_file" ]; then
      warn "$path: same_path would hide $hidden_file, so the share is only at $SHARE_PATH"
      return
    fi
    if ! { make_directory "$path" "$user" /dev/null && mount --rbind "$SHARE_PATH" "$path"; } >"$WORK_DIR/output" 2>&1; then
      warn "$path: the share is only at $SHARE_PATH ($(last_error))"
      return
    fi
  fi
  print_bind_entry "$SHARE_PATH" "$path" rbind
}

# print_bind_entry SOURCE TARGET bind|rbind: systemd mounts the parents of both paths first.
print_bind_entry() {
  print_fstab_entry "$(escape_mount_path "$1")" "$(escape_mount_path "$2")" none "$3" >>"$WORK_DIR/shares"
}
