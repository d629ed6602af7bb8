# shellcheck shell=sh
# Usage: unpack-folder.sh DESTINATION NAME MODE KEEP
# Extracts a tar archive from stdin as the login user. As with scp, the target is DESTINATION/NAME if DESTINATION is a
# directory, and otherwise DESTINATION. A DESTINATION with a trailing slash must exist.
# A new directory gets MODE. Existing directories and symlinks to them keep their attributes.
# If KEEP is `keep`, modification times and modes are preserved.
target=$1 name=$2 mode=$3 keep=$4
if [ -d "$target" ]; then
  target=${target%/}/$name
elif [ "$target" != "${target%/}" ]; then
  echo "$target: no such directory" >&2
  exit 1
fi
[ -d "$target" ] || mkdir -m "$mode" -- "$target" || exit 1
set -- -C "$target" --no-same-permissions -x -o -f -
# BusyBox tar behaves this way by default.
case $(tar --version 2>/dev/null) in *GNU*) set -- --keep-directory-symlink --no-overwrite-dir "$@" ;; esac
if [ "$keep" = keep ]; then umask 0; else set -- "$@" -m; fi
exec tar "$@"
