#!/bin/sh
# Usage: run-playbook.sh WORK FACTS ARGUMENT...
# Runs ansible-playbook for a step, on the host or on the control node. All paths are absolute. WORK is a new directory
# that holds routes.sh, and FACTS replaces the project's fact cache.
#
# The shell variables have a prefix, because an assignment would change a variable of the step with the same name.
set -eu
paddock_work=$1 paddock_facts=$2
shift 2

case $paddock_work in *:*)
  echo "paddock: $paddock_work cannot be added to PATH. Set TMPDIR to a directory without a colon" >&2
  exit 1
  ;;
esac

# Links also work where temporary files cannot be executed.
paddock_plugins=$paddock_work/ansible_collections/paddock/lab/plugins
mkdir -p "$paddock_work/transport" "$paddock_work/commands" "$paddock_plugins/vars" "$paddock_plugins/inventory"
for paddock_link in transport/ssh transport/scp transport/sftp commands/ssh commands/scp commands/sftp; do
  ln -s "${0%/*}/ssh.sh" "$paddock_work/$paddock_link"
done
ln -s "${0%/*}/paddock_step.py" "$paddock_plugins/vars/"
ln -s "${0%/*}/paddock_history.py" "$paddock_plugins/inventory/"
printf '%s\n' "$PATH" >"$paddock_work/path"
: >"$paddock_work/inventory-names"

paddock_settings=''
if command -v ansible-config >/dev/null; then
  # ansible-playbook repeats every warning and error about the configuration.
  paddock_settings=$(ANSIBLE_FORCE_COLOR=0 ANSIBLE_NOCOLOR=1 ansible-config dump 2>/dev/null) || :
fi

# setting NAME SEPARATOR: prints the project's value, with the separator between the items of a list.
setting() {
  printf '%s\n' "$paddock_settings" | sed -n "s/^$1(.*) = //p" | sed "s/^\[['\"]*//; s/['\"]*\]\$//; s/['\"], ['\"]/$2/g"
}

# Only a vars plugin from a collection runs after the one that reads host_vars.
paddock_value=$(setting COLLECTIONS_PATHS :)
export ANSIBLE_COLLECTIONS_PATH="${paddock_value:-~/.ansible/collections:/usr/share/ansible/collections}:$paddock_work"
paddock_value=$(setting VARIABLE_PLUGINS_ENABLED ,)
export ANSIBLE_VARS_ENABLED="${paddock_value:-host_group_vars},paddock.lab.paddock_step"

paddock_value=$(setting INVENTORY_ENABLED ,)
case ,${paddock_value:=host_list,script,auto,yaml,ini,toml}, in *[,.]yaml,*) ;; *) paddock_value=yaml,$paddock_value ;; esac
case ,$paddock_value, in *[,.]auto,*) ;; *) paddock_value=$paddock_value,ansible.builtin.constructed ;; esac
export ANSIBLE_INVENTORY_ENABLED="$paddock_value,paddock.lab.paddock_history"

case $(setting CACHE_PLUGIN ,) in
  memory | ansible.builtin.memory | ansible.legacy.memory) ;;
  *) export ANSIBLE_CACHE_PLUGIN=jsonfile ANSIBLE_CACHE_PLUGIN_CONNECTION="$paddock_facts" ANSIBLE_CACHE_PLUGIN_PREFIX='' ;;
esac

# A busy or emulated guest can need more than Ansible's 10 seconds for a login or for sudo.
case $paddock_settings in *"
DEFAULT_TIMEOUT(default)"*) export ANSIBLE_TIMEOUT=60 ;; esac

# The last extra variables outrank all others. Old versions of reset_connection evaluate no templates, so the only
# template is within one word.
paddock_value=$(printf %s "$paddock_work/transport" | sed "s/'/''/g")
cat >"$paddock_work/pins.yml" <<END
ansible_ssh_executable: '$paddock_value/ssh'
ansible_scp_executable: '$paddock_value/scp'
ansible_sftp_executable: '$paddock_value/sftp'
ansible_ssh_args: "-o HostKeyAlias=paddock-route={{paddock_route|default('')}} -o ControlMaster=auto -o ControlPersist=60s"
END

# Without Paddock's inventory, Ansible would only warn.
export ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED=true PATH="$paddock_work/commands:$PATH"
exec ansible-playbook "$@" "--extra-vars=@$paddock_work/pins.yml"
