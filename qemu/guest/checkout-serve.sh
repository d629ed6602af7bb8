# shellcheck shell=dash
# Usage: checkout-serve.sh upload-pack|receive-pack|work REPOSITORY
# Serves a private checkout to the host's Git. `work` serves the view of checkout-work.sh, which must precede this file.
# Global VIEW: set by open_view.
set -u

[ -e "$2/.git" ] || { printf '%s is no Git checkout in the node. If its copy was interrupted, run paddock up\n' "$2" >&2 && exit 1; }
command -v git >/dev/null || { echo 'The node has no Git. Add git to vm_packages, and run paddock up' >&2 && exit 1; }
case $1 in
  upload-pack) exec git upload-pack "$2" ;;
  receive-pack) exec git -c receive.denyCurrentBranch=updateInstead receive-pack "$2" ;;
esac
open_view
cd -P "$2" || exit
list_work </dev/null >"$VIEW/work" || { cat "$VIEW/error" >&2 && exit 1; }
sed -n 's/^unknown /The uncommitted work is incomplete, because /p' "$VIEW/work" >&2
git upload-pack "$VIEW"
