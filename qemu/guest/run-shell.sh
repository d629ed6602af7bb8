# shellcheck shell=dash
# Starts the login shell with the variables of the file on descriptor 7. They are set before the start-up files, which
# may read them, and again afterwards, so that they win. Each shell has its own way to run code after those files.
# Global BASH_VERSION: set if Bash runs this text.
# Global SHELL: the login shell, from the SSH server.
# Global ZDOTDIR: the directory of Zsh's start-up files.

# Usage: paddock_shell NEW_DIRECTORY
# A local variable could hide one of the user's, so this has none.
paddock_shell() {
  set -- "$SHELL" "$1" pipe
  [ ! -t 0 ] || set -- "$1" "$2" terminal
  # The variables may change PATH, so this comes first.
  case $3:$1 in terminal:*/zsh) paddock_zsh_hook "$2" || exit 125 ;; esac
  # In POSIX mode, Bash exits if a variable is read-only.
  # shellcheck disable=SC3040
  [ -z "$BASH_VERSION" ] || set +o posix
  # shellcheck disable=SC1091
  . /proc/self/fd/7
  # shellcheck disable=SC2016
  case $3:$1 in
    */fish) exec "$1" -l -C 'source /proc/self/fd/7' ;;
    # A shell that is not interactive ignores ENV, and shows no prompt.
    pipe:*/sh | pipe:*ash | pipe:*ksh | pipe:*/zsh) exec "$1" -l -c '. /proc/self/fd/7; exec "$0" 7<&-' "$1" ;;
    */zsh)
      export PADDOCK_ZDOTDIR="$ZDOTDIR" ZDOTDIR="$2"
      exec "$1" -l
      ;;
    */bash) paddock_exec_bash "$1" ;;
    */sh | *ash | *ksh) paddock_exec_sh "$1" ;;
    *) exec "$1" -l 7<&- ;;
  esac
}

# Usage: paddock_exec_sh SHELL
# An interactive POSIX shell reads the file that ENV names, after its profiles.
paddock_exec_sh() {
  export ENV=/proc/self/fd/8
  exec "$1" -l 8<<'END'
unset ENV
exec 8<&-
. /proc/self/fd/7
exec 7<&-
END
}

# Usage: paddock_exec_bash SHELL
# Bash cannot run code after its profiles: a login shell ignores --rcfile, a profile can replace PROMPT_COMMAND, and a
# second shell would lack the functions and aliases. In POSIX mode it reads only the file that ENV names. That file
# therefore undoes the mode, and reads the profiles in Bash's own order.
paddock_exec_bash() {
  export ENV=/proc/self/fd/8
  exec "$1" --posix -l 8<<'END'
unset ENV
exec 8<&-
set +o posix
shopt -u inherit_errexit
HISTFILE=${HISTFILE/%.sh_history/.bash_history}
[ ! -r /etc/profile ] || . /etc/profile
if [ -r ~/.bash_profile ]; then . ~/.bash_profile
elif [ -r ~/.bash_login ]; then . ~/.bash_login
elif [ -r ~/.profile ]; then . ~/.profile
fi
. /proc/self/fd/7
exec 7<&-
END
}

# Usage: paddock_zsh_hook NEW_DIRECTORY
# Zsh reads this file first. The file restores the user's ZDOTDIR, and sets the variables before the first prompt.
paddock_zsh_hook() {
  mkdir "$1" && cat >"$1/.zshenv" <<'END'
command -p rm -r "$ZDOTDIR"
ZDOTDIR=$PADDOCK_ZDOTDIR
unset PADDOCK_ZDOTDIR
[ -n "$ZDOTDIR" ] || unset ZDOTDIR
[ ! -r "${ZDOTDIR:-$HOME}/.zshenv" ] || . "${ZDOTDIR:-$HOME}/.zshenv"
paddock_variables() {
  precmd_functions=(${precmd_functions:#paddock_variables})
  . /proc/self/fd/7
  exec 7<&-
}
precmd_functions+=(paddock_variables)
END
}
