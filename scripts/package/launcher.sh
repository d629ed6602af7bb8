#!/bin/sh
# Runs @PROGRAM@ with the Node.js that is packaged with it.

# The usual call, by an absolute path without links, starts no other process.
paddock_launcher=$0
case $0 in
  */../*) false ;;
  /*/bin/@PROGRAM@) [ ! -L "$0" ] && [ ! -L "${0%/*}" ] ;;
  *) false ;;
esac || paddock_launcher=$(command -p readlink -f -- "$0") || exit
paddock_root=${paddock_launcher%/*/*}/lib/paddock

# These options are meant for the user's own Node.js. This one may reject them, and they invalidate its code cache.
unset NODE_OPTIONS
# Without `--`, Node.js takes an --env-file among the arguments for its own.
exec "$paddock_root/runtime/node" -- "$paddock_root/dist/@PROGRAM@.cjs" "$@"
