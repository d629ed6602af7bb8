"""Keeps what the project's own inventory says about a host, which the manifest and the lab's routes would hide."""
import os

from ansible.inventory.data import InventoryData
from ansible.inventory.host import Host

from paddock_run import wrap


@wrap(InventoryData, 'add_host')
def add_host(original, inventory, host, group=None, port=None):
    """Ansible takes the file and the port of a host only from its first mention, which is in the manifest."""
    name = original(inventory, host, group, port)
    added, source = inventory.hosts[host], inventory.current_source
    if not source or 'vm_address' not in added.vars:
        return name
    if hasattr(added, 'paddock_project_groups'):
        added.paddock_project_groups.add(group)
    elif source != added.vars.get('inventory_file'):
        added.paddock_manifest_groups = {each.name for each in added.get_groups() if added in each.hosts}
        added.paddock_project_groups = {'all', 'ungrouped', group}
        added.vars.update(inventory_file=source, inventory_dir=os.path.dirname(source))
        if port:
            added.vars['ansible_port'] = int(port)
    return name


@wrap(Host, 'set_variable')
def set_variable(original, host, key, value):
    if key in host.vars:
        vars(host).setdefault('paddock_replaced', []).append({key: host.vars[key]})
    original(host, key, value)
