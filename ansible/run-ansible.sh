#!/bin/sh
# Usage: run-ansible.sh WORK FACTS PROGRAM ARGUMENT...
# Runs ansible or ansible-playbook against the lab, on the host or on the control node. All paths are absolute. WORK is
# a new directory that holds routes.sh and lab.yml, and FACTS replaces the project's fact cache.
#
# The shell variables have a prefix, because an assignment would change a variable of the step with the same name.
set -eu
paddock_work=$1 paddock_program=$3
export PADDOCK_FACTS="$2"
shift 3

case $paddock_work in *:*)
  echo "paddock: $paddock_work cannot be added to PATH. Set TMPDIR to a directory without a colon" >&2
  exit 1
  ;;
esac

# Links also work where temporary files cannot be executed.
mkdir "$paddock_work/transport" "$paddock_work/commands" "$paddock_work/plugins"
for paddock_link in transport/ssh transport/scp transport/sftp commands/ssh commands/scp commands/sftp; do
  ln -s "${0%/*}/ssh.sh" "$paddock_work/$paddock_link"
done
ln -s "${0%/*}"/paddock_*.py "$paddock_work/plugins/"
printf '%s\n' "$PATH" >"$paddock_work/path"

# With overrides, WORK has a placeholder, and the plugin reads the project's vault passwords if it can.
if [ -e "$paddock_work/vault-password" ]; then
  export PADDOCK_VAULT_PASSWORD_FILE="${ANSIBLE_VAULT_PASSWORD_FILE-}" PADDOCK_ASK_VAULT_PASS="${ANSIBLE_ASK_VAULT_PASS-}"
  export PADDOCK_VAULT_IDENTITY_LIST="${ANSIBLE_VAULT_IDENTITY_LIST-}"
  export ANSIBLE_VAULT_PASSWORD_FILE="$paddock_work/vault-password" ANSIBLE_ASK_VAULT_PASS=false
  export ANSIBLE_VAULT_IDENTITY_LIST="paddock@$paddock_work/vault-password"
fi

# Without the plugin, Ansible has no inventory plugin and lacks a file of variables. Either error stops it before the
# first play. The plugin restores both settings, and removes both arguments.
export PADDOCK_INVENTORY_PLUGINS="${ANSIBLE_INVENTORY_PLUGINS-}" PADDOCK_INVENTORY_ENABLED="${ANSIBLE_INVENTORY_ENABLED-}"
export ANSIBLE_INVENTORY_PLUGINS="$paddock_work/plugins" ANSIBLE_INVENTORY_ENABLED=paddock_plugin
exec "$paddock_program" -i paddock, -e "@$paddock_work/the-plugin-of-paddock-did-not-load" "$@"
