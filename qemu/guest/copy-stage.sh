# shellcheck shell=dash
# Every copy writes a file into a stage, which is a temporary directory beside the file's destination, and renames the
# file once it is complete. A stage has the file system, group, default ACL and SELinux type of its parent.
# A journal lists the parents of a copy's stages, so that the user's next copy can delete them after a kill.
# Global STAGE: the name of this copy's stages.
# Global JOURNAL: the path of this copy's journal, which is JOURNALS.BOOT.PID.STAGE.
# Global KSH_VERSION: set by mksh, and only read.
# Global PWD: set by the shell, and only read.
# Global REPLY: the result of a function.
JOURNALS=/var/tmp/.paddock-copy
export LC_ALL=C
unset CDPATH

# begin_copy [STAGE]
begin_copy() {
  local boot journal process
  read -r boot </proc/sys/kernel/random/boot_id
  for journal in "$JOURNALS".*; do
    process=${journal#"$JOURNALS.$boot."}
    if [ -O "$journal" ] && [ ! -L "$journal" ] && [ ! -e "/proc/${process%%.*}/fd/2" ]; then
      # shellcheck disable=SC2016  # for the inner shell
      xargs -0r sh -c 'printf "%s/$0\0" "$@" | xargs -0 rm -rf' ".${journal##*.}" <"$journal" && rm -f "$journal"
    fi 2>/dev/null
  done
  read -r STAGE </proc/sys/kernel/random/uuid
  STAGE=${1:-.paddock-${STAGE##*-}}
  JOURNAL=$JOURNALS.$boot.$$$STAGE
  trap 'rm -f "$JOURNAL"' EXIT
  trap 'exit 1' HUP INT PIPE TERM
}

is_mksh() {
  case ${KSH_VERSION:-} in *KSH\ R*) ;; *) return 1 ;; esac
}

# Adds a NUL. mksh starts a process for printf.
print_path() {
  if is_mksh; then print -rN -- "$1"; else printf '%s\0' "$1"; fi
}

# record_stages DIRECTORY...: a full root disk must not prevent a copy to another disk.
record_stages() {
  local path
  { for path; do print_path "$PWD/$path"; done >>"$JOURNAL"; } 2>/dev/null
}

# attempt COMMAND...: fails quietly if the command is not allowed. Ends the copy if the disk is at fault, because
# writing in place would then destroy the file.
attempt() {
  REPLY=$("$@" 2>&1) && return
  case $REPLY in *'No space left'* | *'uota exceeded'* | *'output error'*)
    printf '%s\n' "$REPLY" >&2
    exit 1
    ;;
  esac
  return 1
}

# rename_file FILE TARGET: mksh needs no process for this.
rename_file() {
  is_mksh && rename "$1" "$2" 2>/dev/null && return
  attempt mv -fT "$1" "$2"
}

# overwrite FILE TARGET: for a target that a rename cannot replace. It grows first, so a full disk leaves its old data.
overwrite() {
  local size
  size=$(stat -c %s "$2") && true >>"$2" || exit
  tail -c "+$((size + 1))" "$1" >>"$2" || {
    truncate -s "$size" "$2"
    exit 1
  }
  cat "$1" >"$2" || exit
}
