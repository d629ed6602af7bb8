# shellcheck shell=dash
# Installs the Git settings that the host has translated for a share or a checkout. Each function is safe to repeat.

GIT_SETTINGS=/etc/paddock/git

# write_git_settings DIGEST [NAME CONTENTS]...: CONTENTS are escaped as for `printf %b`. A NAME of the form DIRECTORY/FILE
# is a program. Git never misses a file that it needs, because each is replaced by a rename, and the obsolete ones go last.
write_git_settings() {
  local stamp="$GIT_SETTINGS/.$1" names=' ' file
  shift
  if [ ! -e "$stamp" ]; then
    mkdir -p "$GIT_SETTINGS" && rm -f "$GIT_SETTINGS"/.[0-9a-f]* || return
    while [ $# -gt 0 ]; do
      printf %b "$2" >"$GIT_SETTINGS/new-$$" || return
      case $1 in */*) mkdir -p "$GIT_SETTINGS/${1%/*}" && chmod 755 "$GIT_SETTINGS/new-$$" ;; esac
      mv "$GIT_SETTINGS/new-$$" "$GIT_SETTINGS/$1" || return
      names="$names$1 ${1%/*} "
      shift 2
    done
    for file in "$GIT_SETTINGS"/* "$GIT_SETTINGS"/*/*; do
      case $names in *" ${file#"$GIT_SETTINGS"/} "*) ;; *) [ ! -e "$file" ] || rm -r "$file" ;; esac
    done
    # A crash must not leave the stamp with empty files.
    sync -f "$GIT_SETTINGS" && printf '' >"$stamp"
  fi
  # Paddock 0.10 has added a setting with which Git misses edits.
  if [ -e /var/lib/paddock/git-configured ]; then
    [ ! -e /etc/gitconfig ] || filter_file /etc/gitconfig '/^[[:space:]]checkStat = minimal$/d' || return
    rm /var/lib/paddock/git-configured
  fi
  include_git_settings "$GIT_SETTINGS/config"
}

include_git_settings() { grep -qsF "$1" /etc/gitconfig || append_to_file /etc/gitconfig "$(printf '\n[include]\n\tpath = %s' "$1")$NL"; }
