# shellcheck shell=sh disable=SC2154,SC2034
# Entry point of guest setup. The host prepends the set-up-*.sh files, which define one stage_* function per stage.
# Runs the requested stages and writes the ready marker. Input lines:
#   paddock-set-up 1
#   uuid UUID
#   spec-hash HASH
#   user NAME
#   sum COMMAND          prints a checksum of the managed files, given the login user's HOME
#   seed TEXT            optional; reseeds the random number generator first, and prints `unseeded` if that fails
#   keep STAGE DIGEST    a completed stage, which is copied to the marker
#   stage STAGE DIGEST   a stage to run; the lines up to the next `stage` are its input
# Prints `warning STAGE TEXT` and `repair STAGE TEXT` during a stage, and `done STAGE ok|limited DIGEST` after it.
# `usable MOUNT_POINT` follows a warning about a disk or share that is mounted nevertheless.
set -u
umask 022
marker=/var/lib/paddock/ready
work=${0%/*}

read_input() {
  read -r first
  [ "$first" = 'paddock-set-up 1' ] || return 1
  into=/dev/null
  kept='' seed=''
  : >"$work/stages"
  while read -r word rest; do
    case $word in
      uuid) uuid=$rest ;;
      spec-hash) spec_hash=$rest ;;
      user) user=$rest ;;
      sum) sum=$rest ;;
      seed) seed=$rest ;;
      keep) kept="${kept}stage $rest ok$nl" ;;
      stage)
        printf '%s\n' "$rest" >>"$work/stages"
        into=$work/${rest%% *}.input
        : >"$into"
        ;;
      *) printf '%s %s\n' "$word" "$rest" >>"$into" ;;
    esac
  done
}

run_stages() {
  while read -r stage digest; do
    case $stage in
      hostname | names | address | time | control | disks | shares | user_data) ;;
      *) continue ;;
    esac
    # The subshell keeps a failed stage from stopping the others.
    ("stage_$stage") <"$work/$stage.input" || (warn "the stage failed with exit status $?")
    state=ok
    [ ! -e "$work/$stage.limited" ] || state=limited
    printf 'done %s %s %s\n' "$stage" "$state" "$digest"
    kept="${kept}stage $stage $digest $state$nl"
  done <"$work/stages"
}

# Syncs before the rename, so that after a power loss the marker never describes changes that were lost.
write_marker() {
  [ -d "${marker%/*}" ] || mkdir -p "${marker%/*}" || return 1
  find_home
  files=$(
    HOME=$home
    eval "$sum"
  )
  printf 'paddock-marker 1\nuuid %s\nspec-hash %s\n%sfiles %s\nend\n' "$uuid" "$spec_hash" "$kept" "$files" >"$marker.new" || return 1
  # Sync only this file system. A global sync would hang on a share whose server has exited.
  sync -f "$marker.new"
  mv -f "$marker.new" "$marker"
}

read_input || {
  echo 'the setup input has an invalid header' >&2
  exit 1
}
[ -z "$seed" ] || reseed_kernel "$seed" || echo unseeded
run_stages
write_marker 2>"$work/output" || {
  echo "the marker $marker cannot be written ($(last_error))" >&2
  exit 1
}
