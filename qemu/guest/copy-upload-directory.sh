# shellcheck shell=dash
# Usage: copy-upload-directory.sh DESTINATION NAME MODE keep|new TIME
# Receives a directory of `paddock cp`. As with scp, the target is DESTINATION/NAME if DESTINATION is a directory, and
# otherwise DESTINATION. A DESTINATION with a trailing slash must exist.
# A new directory gets MODE. Existing directories and symlinks to them keep their attributes. With `keep`, the target
# gets the modification time TIME, in seconds, if it belongs to the user.

main() {
  local target="$1"
  if [ -d "$target" ]; then
    target=${target%/}/$2
  elif [ "$target" != "${target%/}" ]; then
    printf '%s: no such directory\n' "$target" >&2
    exit 1
  fi
  case $target in /*) ;; *) target=./$target ;; esac
  read_header
  [ -d "$target" ] || mkdir -m "$3" "$target" || exit
  cd -P "$target" && unpack "$4" || exit
  [ "$4" = new ] || [ ! -O . ] || touch -d "@$5" .
}

main "$@"
