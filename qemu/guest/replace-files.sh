# shellcheck shell=sh
# Usage: replace-files.sh prepare|new|keep|discard DESTINATION STAGE NAME...
# Replaces files that scp cannot open: the user's own read-only files and running programs. As with scp, a target is
# DESTINATION/NAME if DESTINATION is a directory, and otherwise DESTINATION.
#   prepare    prints `paddock-blocked INDEX` for each such target. If there is any, it creates the directory STAGE beside
#              them, and prints `paddock-stage inside|beside` for its place relative to DESTINATION.
#   new, keep  moves each NAME from STAGE to its target. With `keep`, the uploaded file's mode is preserved.
#   discard    only deletes STAGE
action=$1 destination=$2 stage=$3 index=0 is_blocked=''
shift 3
case $destination in /*) ;; *) destination=./$destination ;; esac
if [ -d "$destination" ]; then
  place=inside stage=$destination/$stage
else
  place=beside stage=${destination%/*}/$stage
  [ $# -eq 1 ] || exit 1
fi
[ "$action" = prepare ] || trap 'rm -rf "$stage"' EXIT
for name; do
  target=$destination
  [ "$place" = beside ] || target=$destination/$name
  case $action in
    prepare)
      if [ -f "$target" ] && [ ! -L "$target" ] && [ -O "$target" ] && ! true 2>/dev/null >>"$target"; then
        echo "paddock-blocked $index"
        is_blocked=yes
      fi
      ;;
    new) chmod "$(stat -c %a "$target")" "$stage/$name" && mv -f "$stage/$name" "$target" || exit 1 ;;
    keep) mv -f "$stage/$name" "$target" || exit 1 ;;
  esac
  index=$((index + 1))
done
[ -z "$is_blocked" ] || { mkdir -m 700 "$stage" && echo "paddock-stage $place"; }
