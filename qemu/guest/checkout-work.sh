# shellcheck shell=dash
# Usage: checkout-work.sh upload-pack|receive-pack|work REPOSITORY, or checkout-work.sh survey [CHECKOUT MARKER]...
# Serves a private checkout to the host's Git, or lists its work. It runs as the login user, and only a push changes the
# repository: `work` and `survey` put their references and objects into a temporary repository, the view.
# `survey` prints the line `checkout` for each checkout. For its repository and each repository inside it, these follow:
#   repository PATH
#   branch NAME                   absent for a detached HEAD
#   commits REF ID...             the tip, and the commits that the node has added below it
#   changes REF ID COUNT          a commit with the uncommitted work of a worktree
#   file BLOB PATH                the first of those files; the BLOB of a deleted file is zeros
#   unknown REASON
# Global VIEW: the temporary directory.
# Global BASE: the list of the tips that came from the host.
# Global PWD: set by the shell, and only read.
set -u
MAX_LISTED=1000

# add_ref REF ID: lists the commits of a reference, and gives it to the view.
add_ref() {
  local ref="$1" id="$2" commits=''
  printf '%s refs/%s\n' "$id" "$ref" >>"$VIEW/packed-refs"
  grep -qxF "^$id" "$BASE" || commits=$(git rev-list --ignore-missing -n "$MAX_LISTED" --stdin "$id" <"$BASE" | tr '\n' ' ')
  [ -n "$commits" ] || commits=$(git rev-parse -q --verify "$id^{commit}")
  printf 'commits %s %s\n' "$ref" "${commits% }"
}

# These run on the view's index. They must neither write to the repository nor overlook a file.
view_git() { git -c core.splitIndex=false -c core.sparseCheckout=false -c core.safecrlf=false -c core.hooksPath=/dev/null "$@"; }
view_lines() { view_git "$@" | tr '\n\0' '?\n'; }

# add_worktree REF: makes one commit of the working directory. The same files always give the same commit.
add_worktree() {
  local ref="$1" head index tree before commit path flag date='0 +0000'
  head=$(git rev-parse -q --verify HEAD) && date=$(git log -1 --no-show-signature --format='%ct +0000')
  index=$(git rev-parse --git-path index) && rm -f "$VIEW/index" && { [ ! -e "$index" ] || cp -p "$index" "$VIEW/index"; } || return
  [ -z "$head" ] || git symbolic-ref -q HEAD >/dev/null || add_ref "$ref" "$head"
  export GIT_INDEX_FILE="$VIEW/index" GIT_OBJECT_DIRECTORY="$VIEW/objects"
  for flag in --no-assume-unchanged --no-skip-worktree; do
    view_lines ls-files -zv | sed -n 's/^[a-zS] //p' | while IFS= read -r path; do
      [ ! -f "$path" ] || printf '%s\0' "$path"
    done | view_git update-index "$flag" -z --stdin || return
  done
  # Git cannot add an untracked repository that has no commit.
  view_lines ls-files -zo --exclude-standard | sed -n 's,/$,,p' >"$VIEW/nested"
  set -- .
  while IFS= read -r path; do set -- "$@" ":(exclude,literal)$path"; done <"$VIEW/nested"
  view_git add -A -- "$@" 2>"$VIEW/error" || return
  view_lines ls-files -zs | sed -n 's/^160000 [^\t]*\t//p' | cat - "$VIEW/nested" | while IFS= read -r path; do
    [ ! -e "$path/.git" ] || printf '%s\n' "$PWD/$path"
  done | grep -vxFf "$VIEW/worktrees" >>"$VIEW/inner"
  tree=$(view_git write-tree --missing-ok) && before=${head:-$(git mktree </dev/null)} || return
  git diff-tree -r -z --no-renames "$before" "$tree" >"$VIEW/changes" || return
  commit=$head
  if [ -s "$VIEW/changes" ]; then
    export GIT_AUTHOR_NAME=Paddock GIT_AUTHOR_EMAIL='' GIT_AUTHOR_DATE="@$date"
    export GIT_COMMITTER_NAME=Paddock GIT_COMMITTER_EMAIL='' GIT_COMMITTER_DATE="@$date"
    commit=$(git commit-tree --no-gpg-sign ${head:+-p "$head"} -m 'Uncommitted work' "$tree") || return
    tr '\n\0' '?\n' <"$VIEW/changes" | sed 'N; s/\n/\t/; /^:[0-9]* 160000 /d' >"$VIEW/files"
    printf 'changes %s %s %s\n' "$ref" "$commit" "$(grep -c '' "$VIEW/files")"
    sed -n "1,${MAX_LISTED}s/^[^ ]* [^ ]* [^ ]* \([^ ]*\) [^\t]*\t/file \1 /p" "$VIEW/files"
  fi
  sed -i "\| refs/$ref\$|d" "$VIEW/packed-refs"
  [ -z "$commit" ] || printf '%s refs/%s\n' "$commit" "$ref" >>"$VIEW/packed-refs"
}

# Builds the view of the repository in the working directory, and lists its work.
list_work() {
  local common id ref path number=0
  [ -e .git ] && common=$(git rev-parse --git-common-dir 2>"$VIEW/error") && common=$(readlink -f "$common") || return
  BASE=$common/paddock-base
  [ -e "$BASE" ] || BASE=/dev/null
  mkdir -p "$VIEW/objects/info" "$VIEW/refs" && printf '%s\n' "$common/objects" >"$VIEW/objects/info/alternates" || return
  : >"$VIEW/packed-refs"
  echo 'ref: refs/uncommitted' >"$VIEW/HEAD"
  [ ! -e "$common/shallow" ] || cp "$common/shallow" "$VIEW/"
  id=$(git config extensions.objectformat) && printf '[core]\nrepositoryformatversion=1\n[extensions]\nobjectformat=%s\n' "$id" >"$VIEW/config"
  ref=$(git symbolic-ref -q HEAD) && printf 'branch %s\n' "${ref#refs/heads/}"
  git for-each-ref --format='%(objectname) %(refname)' >"$VIEW/all" && git worktree list --porcelain >"$VIEW/list" || return
  sed -n 's/^worktree //p' "$VIEW/list" >"$VIEW/worktrees"
  # The branches all count, because the host may have deleted its own.
  awk 'FILENAME != "-" { base[substr($0, 2)]; next } $2 ~ /^refs\/heads\// || !($1 in base || $2 ~ /^refs\/(remotes\/|stash$)/)' \
    "$BASE" - <"$VIEW/all" >"$VIEW/tips" || return
  while read -r id ref; do add_ref "${ref#refs/}" "$id"; done <"$VIEW/tips"
  for id in $(git rev-list -g refs/stash -- 2>/dev/null); do
    add_ref "stashes/$number" "$id"
    number=$((number + 1))
  done
  (add_worktree uncommitted) || return
  while IFS= read -r path; do
    if [ "$path" = "$PWD" ] || [ ! -e "$path/.git" ]; then continue; fi
    (cd "$path" && ref=$(git rev-parse --git-dir) && add_worktree "worktrees/${ref##*/}") || return
  done <"$VIEW/worktrees"
}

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

[ "$1" = survey ] || command -v git >/dev/null || { echo 'The node has no Git. Add git to vm_packages, and run paddock up' >&2 && exit 1; }
[ "$1" = survey ] || [ -e "$2/.git" ] || { printf '%s is no Git checkout in the node\n' "$2" >&2 && exit 1; }
case $1 in
  upload-pack) exec git upload-pack "$2" ;;
  receive-pack) exec git -c receive.denyCurrentBranch=updateInstead receive-pack "$2" ;;
esac
VIEW=$(mktemp -d "${TMPDIR:-/var/tmp}/paddock-work.XXXXXX") || exit
trap 'rm -rf "$VIEW"' EXIT
trap 'exit 1' HUP INT PIPE TERM
if [ "$1" = survey ]; then
  shift
  while [ $# -gt 0 ]; do
    echo checkout
    survey "$1" "$2" </dev/null || exit
    shift 2
  done
else
  cd -P "$2" || exit
  list_work </dev/null >/dev/null || { cat "$VIEW/error" >&2 && exit 1; }
  git upload-pack "$VIEW"
fi
