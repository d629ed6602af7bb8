# shellcheck shell=dash
# Copies the variables of an interactive login shell. The command does not run in that shell, so a start-up file cannot
# reach its streams, its arguments or its directory.
# Global BASH_VERSION: set if Bash runs this text.
# Global PWD: the directory of the command.
# Global SHELL: the login shell, from the SSH server.

# Usage: paddock_login [LAUNCHER]
# A start-up file that ends the interactive shell leaves the variables of a plain login.
paddock_login() {
  local variables
  variables=$(paddock_variables -lic "$1") || exit
  [ -n "$variables" ] || variables=$(paddock_variables -lc "$1") || exit
  command eval "$variables" 2>/dev/null
}

# Usage: paddock_variables OPTIONS LAUNCHER, in a subshell
# The output is opened by its path, so that a daemon of a start-up file does not inherit it. A shell that replaces
# the login shell reads the same command from its input.
paddock_variables() {
  local pid dump report hooks
  read -r pid _ </proc/self/stat
  dump="unset PWD OLDPWD SHLVL _ PADDOCK_PWD; export -p >/proc/$pid/fd/1"
  report=" exec /bin/sh -c \"$dump\""
  exec 3>&2 2>/dev/null
  if [ -n "$BASH_VERSION" ]; then
    # This shell can read the list of another Bash, which saves a process.
    report=" test -n \"\$BASH_VERSION\" && eval \"set -o posix; $dump\" ||$report"
    # Debian's start-up files ask these two questions before each loads the completions, which takes most of their time.
    eval 'shopt() {
      case $* in "-oq posix") return 0 ;; "-q progcomp") return 1 ;; esac
      builtin shopt "$@"
    }; export -f shopt'
  fi
  # Tools such as direnv and mise set a directory's variables before each prompt. The history has not been read here,
  # so a hook must not save it.
  export PADDOCK_PWD="$PWD"
  # shellcheck disable=SC2016
  hooks=' set +u; test "$PWD" = "$PADDOCK_PWD" || cd "$PADDOCK_PWD";
    test -n "$BASH_VERSION" && eval "set +e; enable -n history; for _p in \"\${PROMPT_COMMAND[@]}\"; do eval \"\$_p\"; done";
    test -n "$ZSH_VERSION" && eval "unset HISTFILE; for _p in precmd \$precmd_functions; do typeset -f \$_p && \$_p; done";
    test -n "$FISH_VERSION" && emit fish_prompt;'
  report=$hooks$report
  # shellcheck disable=SC2086
  (exec $2 timeout -s KILL 15 "$SHELL" "$1" "$report" >/dev/null 3>&-) <<END
$report
END
  # The timeout of uutils returns 124 also after KILL.
  case $? in 124 | 137) ;; *) return 0 ;; esac
  echo "paddock: the start-up files of $SHELL did not finish in 15 s, so the command runs without them" >&3
  echo :
}
