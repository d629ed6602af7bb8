# shellcheck shell=dash
# Makes development tools poll for the host's edits, through a block in /etc/environment. Each function is safe to repeat.

POLLING_MARK='paddock polling'
# Each look at a file is a round trip to the host. By default, chokidar looks every 0.1 s, and Watchpack only every 5 s.
POLLING_VARIABLES='CHOKIDAR_USEPOLLING=1 CHOKIDAR_INTERVAL=500 WATCHPACK_POLLING=500 TSC_WATCHFILE=DynamicPriorityPolling
  TSC_WATCHDIRECTORY=RecursiveDirectoryUsingDynamicPriorityPolling WATCHFILES_FORCE_POLLING=1 DOTNET_USE_POLLING_FILE_WATCHER=1'

# Every login gets /etc/environment, also that of an editor, and start-up files override it.
# A variable that the user has set, also by an edit of the block, stays as it is.
add_polling() {
  local assignment lines='' overridden=''
  for assignment in $POLLING_VARIABLES; do
    if grep -hsE "^[[:space:]]*(export )?${assignment%%=*}[=[:space:]]" /etc/environment /etc/security/pam_env.conf | grep -qvx "$assignment"; then
      ! grep -qsx "$assignment" /etc/environment || overridden="$overridden $assignment"
    else
      lines=$lines$assignment$NL
    fi
  done
  if grep -qsx "# BEGIN $POLLING_MARK" /etc/environment; then
    # shellcheck disable=SC2086  # one word for each variable
    [ -z "$overridden" ] || delete_polling_lines $overridden
    return
  fi
  lines="# BEGIN $POLLING_MARK$NL$lines# END $POLLING_MARK$NL"
  [ -z "$(tail -c 1 /etc/environment 2>/dev/null)" ] || lines=$NL$lines
  append_to_file /etc/environment "$lines" && reload_user_managers
}

# Keeps the lines of the block that the user has changed or added.
remove_polling() {
  # shellcheck disable=SC2086  # one word for each variable
  ! grep -qsx "# BEGIN $POLLING_MARK" /etc/environment || delete_polling_lines "# [A-Z]* $POLLING_MARK" $POLLING_VARIABLES
}

delete_polling_lines() {
  filter_file /etc/environment "/^# BEGIN $POLLING_MARK\$/,/^# END $POLLING_MARK\$/{$(printf '/^%s$/d;' "$@")}" && reload_user_managers
}

# The manager that Paddock's own login has started passes the file's variables to the user's services.
reload_user_managers() {
  systemctl kill --kill-who=main --signal=HUP 'user@*.service' 2>/dev/null || :
}
