#!/bin/sh
# Stands in for ssh, scp and sftp while Ansible runs. run-ansible.sh links it into two directories:
#   transport/   for Ansible's own connections, which reach a node or fail
#   commands/    on PATH for local tasks, which also reach hosts outside the inventory
#
# routes.sh defines `find_route NAME`. For a node, it sets:
#   paddock_options    the options that lead to the node, as shell words
#   paddock_port       its SSH port
#   paddock_guest_ports  the guest ports to which that port may lead, if the server can move
#   paddock_address    its inventory address
#   paddock_user       its login user
#   paddock_socket     the end of the path of its shared connections
paddock_work=${0%/*/*}
paddock_options='' paddock_port='' paddock_guest_ports='' paddock_address='' paddock_user='' paddock_socket=''
paddock_kept='' paddock_route='' paddock_control_path=none paddock_request='' paddock_asked_port=''

main() {
  if [ ! -e "$paddock_work/inventory-names" ]; then
    echo "paddock: refused to connect, because Paddock's plugin has not read the inventory" >&2
    exit 255
  fi
  # The proxy command of a remote lab also needs the real ssh.
  IFS= read -r PATH <"$paddock_work/path" || exit 255
  case ${0##*/} in scp | sftp) exec "${0##*/}" -S "${0%/*}/ssh" "$@" ;; esac
  # shellcheck disable=SC1091 # Generated for each run.
  . "$paddock_work/routes.sh"
  connect_to_node "$@"
  if [ "${0%/*}" = "$paddock_work/commands" ]; then
    grep -qixF -e "$paddock_host" "$paddock_work/inventory-names"
    [ $? -ne 1 ] || exec ssh "$@"
  fi
  echo "paddock: refused to connect to $paddock_host${paddock_asked_port:+ port $paddock_asked_port}, which is not a node of the lab" >&2
  exit 255
}

# Returns only if the destination is not a node, and leaves its name in $paddock_host.
connect_to_node() {
  read_options "$@"
  shift $((OPTIND - 1))
  read_destination "${1-}"
  [ $# -gt 0 ] || return 0
  shift
  # ssh also takes options after the destination.
  read_options "$@"
  shift $((OPTIND - 1))

  case $paddock_request:$paddock_route in
    # reset_connection has not evaluated the route. These requests only use a local socket.
    check:'{{'* | stop:'{{'*) eval "exec ssh -F /dev/null -o \"ControlPath=\$paddock_control_path\" $paddock_kept node" ;;
    # Old versions of Mitogen do not evaluate it either, and dial the node's address.
    *:'{{'*) paddock_route='' ;;
  esac
  find_route "${paddock_route:-$paddock_host}" || return 0
  # Any other socket may belong to an open connection to a real server.
  case ${paddock_control_path%\"} in *[/-]"$paddock_socket") ;; *) paddock_control_path=none ;; esac
  if [ -n "$paddock_route" ]; then
    paddock_options="$paddock_options -o Port=$paddock_port"
  elif [ "$paddock_port" != 22 ]; then
    # Another port is another service, such as a container. The host has a forward only to the node's SSH server.
    case " 22 $paddock_port $paddock_guest_ports " in *" ${paddock_asked_port:-22} "*) ;; *) return 0 ;; esac
  fi
  [ -z "$paddock_asked_port" ] || keep -o "Port=$paddock_asked_port"
  # Naming a default algorithm turns off the warning about a server without post-quantum key exchange.
  keep -o KexAlgorithms=+curve25519-sha256@libssh.org
  # Without these, a task waits forever on the open connection to a paused node.
  keep -o ServerAliveInterval=15 -o ServerAliveCountMax=4
  keep -o "User=$paddock_user" -- "$paddock_address"
  # OpenSSH uses the first value of each option.
  eval "exec ssh $paddock_options -o ForwardAgent=no -o \"ControlPath=\$paddock_control_path\" $paddock_kept \"\$@\""
}

# Keeps the options, except the flags that would outrank an earlier -o.
read_options() {
  OPTIND=1
  while getopts :1246AaCfGgKkMNnqsTtVvXxYyB:b:c:D:E:e:F:I:i:J:L:l:m:O:o:P:p:Q:R:S:W:w: paddock_flag; do
    case $paddock_flag in
      [6ABbFJS]) ;;
      p) paddock_asked_port=${paddock_asked_port:-$OPTARG} ;;
      O) paddock_request=$OPTARG && keep -O "$OPTARG" ;;
      o)
        case $OPTARG in
          HostKeyAlias=paddock-route=*) paddock_route=${OPTARG#*=*=} ;;
          [Pp]ort[=\ ]*) paddock_asked_port=${paddock_asked_port:-${OPTARG#?????}} ;;
          ControlPath=*) paddock_control_path=${OPTARG#*=} ;;
          *) keep -o "$OPTARG" ;;
        esac
        ;;
      [cDEeIiLlmPQRWw]) keep "-$paddock_flag" "$OPTARG" ;;
      [?:]) keep "-$OPTARG" ;;
      *) keep "-$paddock_flag" ;;
    esac
  done
}

# Takes [USER@]HOST or ssh://[USER@]HOST[:PORT].
read_destination() {
  paddock_host=${1#ssh://}
  case $paddock_host in *@*) keep -l "${paddock_host%@*}" ;; esac
  paddock_host=${paddock_host##*@}
  case $1 in ssh://*:*) paddock_asked_port=${paddock_host##*:} paddock_host=${paddock_host%:*} ;; esac
}

# Appends its arguments to $paddock_kept as shell words.
keep() {
  for paddock_word; do
    case $paddock_word in *\'*) paddock_word=$(printf %s "$paddock_word" | sed "s/'/'\\\\''/g") ;; esac
    paddock_kept="$paddock_kept '$paddock_word'"
  done
}

main "$@"
