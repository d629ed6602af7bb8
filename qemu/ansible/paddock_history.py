"""Keeps what the project's own inventory says about a host, which the manifest and Paddock's inventories would hide."""
import os

from ansible.inventory.data import InventoryData
from ansible.inventory.host import Host
from ansible.plugins.inventory import BaseInventoryPlugin

WORK = __file__.rpartition('/ansible_collections/')[0]
# A play writes these to a firewall or to sshd_config. ssh.sh needs neither to reach a node.
PORT_VARIABLES = ('ansible_port', 'ansible_ssh_port')


class InventoryModule(BaseInventoryPlugin):
    """Reads no inventory. Ansible loads inventory plugins before the first inventory, and vars plugins after the last."""

    NAME = 'paddock.lab.paddock_history'

    def verify_file(self, path):
        return False


def add_host(inventory, host, group=None, port=None):
    """Ansible takes the file and the port of a host only from its first mention, which is in the manifest."""
    name = original_add_host(inventory, host, group, port)
    added, source = inventory.hosts[host], inventory.current_source
    if not source or 'vm_address' not in added.vars:
        return name
    directory, file = os.path.split(source)
    added.paddock_keeps_port = os.path.realpath(directory) == os.path.realpath(WORK) or file.startswith('.paddock-')
    if added.paddock_keeps_port:
        return name
    if hasattr(added, 'paddock_project_groups'):
        added.paddock_project_groups.add(group)
    elif source != added.vars.get('inventory_file'):
        added.paddock_manifest_groups = {each.name for each in added.get_groups() if added in each.hosts}
        added.paddock_project_groups = {'all', 'ungrouped', group}
        added.vars.update(inventory_file=source, inventory_dir=directory)
        if port:
            added.vars['ansible_port'] = int(port)
    return name


def set_variable(host, key, value):
    if key in PORT_VARIABLES and getattr(host, 'paddock_keeps_port', False):
        return
    if key in host.vars:
        vars(host).setdefault('paddock_replaced', []).append({key: host.vars[key]})
    original_set_variable(host, key, value)


original_set_variable, Host.set_variable = Host.set_variable, set_variable
original_add_host, InventoryData.add_host = InventoryData.add_host, add_host
