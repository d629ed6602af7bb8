# shellcheck shell=dash
# Usage: checkout-survey.sh [CHECKOUT MARKER]...
# Prints the line `checkout` for each checkout. For its repository and each repository inside it, `repository PATH` and
# the lines of checkout-work.sh follow.
# Global VIEW: set by open_view.
# Global PWD: set by the shell, and only read.
set -u

survey() {
  local root marker="$2" path
  [ -e "$marker" ] && cd -P "$1" 2>/dev/null || return 0
  root=$PWD
  printf '%s\n' "$root" >"$VIEW/inner"
  if ! command -v git >/dev/null; then
    echo 'repository .'
    # BusyBox has no `find -cnewer`. An error sorts after every time.
    export TZ=UTC
    find "$marker" . -exec stat -c %z {} + 2>&1 | awk 'NR == 1 { copied = $0 } $0 > copied || !/^[0-9]/ { exit 1 }' ||
      echo 'unknown its files have changed, and the node has no Git'
    return 0
  fi
  # The list grows while it is read.
  while IFS= read -r path <&3; do
    cd "$path" || return
    case $path/ in "$root"/*) path=.${path#"$root"} ;; *) printf 'unknown %s is another repository\n' "$path" && continue ;; esac
    printf 'repository %s\n' "$path"
    echo 'its .git is missing' >"$VIEW/error"
    [ -z "$(ls -A)" ] || list_work || printf 'unknown Git cannot read it (%s)\n' "$(head -n 1 "$VIEW/error")"
  done 3<"$VIEW/inner"
}

open_view
while [ $# -gt 0 ]; do
  echo checkout
  survey "$1" "$2" </dev/null || exit
  shift 2
done
