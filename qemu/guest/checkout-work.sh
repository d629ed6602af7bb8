# shellcheck shell=dash
# Lists the work of a repository, as the login user. It changes nothing there: the references and objects that it
# creates go into a temporary repository, the view. The output has these lines:
#   branch NAME                   absent for a detached HEAD
#   commits REF ID...             the tip, and the commits that the node has added below it
#   changes REF ID COUNT          a commit with the uncommitted work of a worktree
#   file BLOB PATH                the first of those files; the BLOB of a deleted file is zeros
#   unknown REASON
# Global VIEW: the temporary directory.
# Global TMPDIR: from the environment, and only read.
# Global BASE: the list of the tips that came from the host.
# Global PWD: set by the shell, and only read.
MAX_LISTED=1000
export LC_ALL=C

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
  view_lines ls-files -zo --exclude-standard 2>/dev/null | sed -n 's,/$,,p' >"$VIEW/nested"
  set -- .
  while IFS= read -r path; do set -- "$@" ":(exclude,literal)$path"; done <"$VIEW/nested"
  # Git only warns about a closed directory. The readable files are still served.
  view_git add -A --ignore-errors -- "$@" 2>"$VIEW/error" || grep -q 'Permission denied' "$VIEW/error" || return
  sed -n "s/^[^'\"]*.\(.*\)['\"])*: Permission denied$/unknown the login user cannot read \1 (use chown, or ignore it)/p" "$VIEW/error"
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

open_view() {
  VIEW=$(mktemp -d "${TMPDIR:-/var/tmp}/paddock-work.XXXXXX") || exit
  trap 'rm -rf "$VIEW"' EXIT
  trap 'exit 1' HUP INT PIPE TERM
}
