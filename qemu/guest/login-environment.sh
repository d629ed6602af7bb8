# shellcheck shell=dash
# Copies the variables of an interactive login shell. The command does not run in that shell, so a start-up file cannot
# reach its streams, its arguments or its directory.
# Global BASH_VERSION: set if Bash runs this text.
# Global PADDOCK_HOOKS: the result of paddock_prompt_hooks. A user may have exported REPLY.
# Global PWD: the directory of the command.
# Global SHELL: the login shell, from the SSH server.

# Usage: paddock_login [LAUNCHER]
# Ends the session unless the start-up files finish.
paddock_login() {
  local variables problem="ended the shell" notice="paddock: waiting up to 300 s for the start-up files of $SHELL"
  variables=$(
    exec 3>&2 2>/dev/null 4>&1
    # This saves a process.
    # shellcheck disable=SC3044
    [ -z "$BASH_VERSION" ] || shopt -s lastpipe
    paddock_variables "$1" "$notice" | paddock_watch "$notice" >&3
  )
  case $? in
    0) [ -z "$variables" ] || { command eval "$variables" 2>/dev/null; return; } ;;
    124) problem="did not finish in 300 s" ;;
    *) exit 143 ;;
  esac
  echo "paddock: the start-up files of $SHELL $problem, so nothing has run. To repair them, log in without them: paddock ssh -e PADDOCK_SKIP_STARTUP=1 -- sh" >&2
  exit 125
}

# Usage: paddock_skip_completions, in Bash
# Debian's start-up files ask these two questions before each loads the completions, which takes most of their time.
# Real answers would need POSIX mode, or a shell that has already read the files.
paddock_skip_completions() {
  eval 'shopt() {
    case $* in "-oq posix") return 0 ;; "-q progcomp") return 1 ;; esac
    builtin shopt "$@"
  }; export -f shopt'
}

# Usage: paddock_prompt_hooks REDIRECTION
# Returns shell text in PADDOCK_HOOKS.
# Tools such as direnv and mise set a directory's variables before each prompt, so the login shell must run those hooks.
# Every shell has to parse the text, so the part for one shell is an argument of eval. The history has not been read,
# so a hook must not save it. The handlers of an event in fish ignore redirections, so that of direnv runs first.
# shellcheck disable=SC2016
paddock_prompt_hooks() {
  local in_bash='set +e; enable -n history; history() { :; }; for _p in "${PROMPT_COMMAND[@]}"; do eval "$_p"; done'
  local in_zsh='unset HISTFILE; for _p in precmd $precmd_functions; do typeset -f $_p && $_p; done'
  PADDOCK_HOOKS=" set +u; test \"\$PWD\" = \"\$PADDOCK_PWD\" || cd \"\$PADDOCK_PWD\" $1;
    test -n \"\$BASH_VERSION\" && eval '$in_bash' $1;
    test -n \"\$ZSH_VERSION\" && eval '$in_zsh' $1;
    test -n \"\$FISH_VERSION\" && functions -q __direnv_export_eval && __direnv_export_eval $1;
    test -n \"\$FISH_VERSION\" && emit fish_prompt;"
}

# Usage: paddock_variables LAUNCHER NOTICE, in a subshell
# Writes the variables to descriptor 4. Prints the messages of the prompt hooks, syntax errors and the exit status.
# Both are opened by their paths, so that a daemon of a start-up file does not inherit them. A shell that replaces
# the login shell reads the same command from its input.
paddock_variables() {
  local pid dump report hooks log line timer="" launcher="$1"
  read -r pid _ </proc/self/stat
  dump="unset PWD OLDPWD SHLVL _ PADDOCK_PWD; export -p >/proc/$pid/fd/4"
  report=" exec /bin/sh -c \"$dump\""
  export PADDOCK_PWD="$PWD"
  paddock_prompt_hooks "2>/proc/$pid/fd/1"
  hooks=$PADDOCK_HOOKS
  if [ -n "$BASH_VERSION" ]; then
    # This shell can read the list of another Bash, which saves a process.
    hooks="$hooks test -n \"\$BASH_VERSION\" && eval \"set -o posix; $dump\" ||"
    paddock_skip_completions
  else
    # shellcheck disable=SC2016
    sh -c 'trap "kill \$!" TERM; sleep 10 & wait $! && echo "$0"' "$2" 3>&- 4>&- &
    timer=$!
  fi
  case ${SHELL##*/} in
    # A C shell accepts no other option with this one.
    *csh) set -- -l ;;
    sh | ash | *[bd]ash | *ksh | zsh | fish) report=$hooks$report && set -- -lic "$report" ;;
    *) set -- -l -i -c "$report" ;;
  esac
  # A pipe would end a daemon that writes to it later.
  log=/tmp/.paddock-login$pid
  set -C
  # shellcheck disable=SC2015,SC2094
  command exec 5>"$log" 6<"$log" && rm "$log" || exec 5>/dev/null 6</dev/null
  # shellcheck disable=SC2086
  (exec $launcher timeout -s KILL 300 "$SHELL" "$@" >/dev/null 2>&5 3>&- 4>&- 5>&- 6>&-) <<END
$report
END
  set -- "$?"
  while read -r line; do
    case $line in *"yntax error"* | *"parse error"*) printf "%s\n" "$line" ;; esac
  done <&6
  printf "\npaddock-status %s\n" "$1"
  [ -z "$timer" ] || kill "$timer"
}

# Usage: paddock_watch NOTICE
# Shows the output of paddock_variables. Returns 124 after a timeout, and 1 after a signal.
# Bash can wait for the notice without a timer process.
paddock_watch() {
  local line limit="${BASH_VERSION:+-t10}"
  # shellcheck disable=SC2086,SC2229
  while read -r $limit line || { [ "$?" -gt 128 ] && limit="" line=$line$1; }; do
    case $line in
      # The timeout of uutils returns 124 also after KILL.
      "paddock-status 124" | "paddock-status 137") return 124 ;;
      "paddock-status "*) return 0 ;;
      "" | *"direnv: loading "* | *"direnv: using "* | *"direnv: export "*) ;;
      *) printf "%s\n" "$line" ;;
    esac
  done
  return 1
}
