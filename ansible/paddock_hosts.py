"""Records what each host of the inventory is, and the project's values that the manifest and the lab's routes would hide."""
from __future__ import annotations

import os
from collections import defaultdict
from dataclasses import dataclass, field

from ansible import constants
from ansible.inventory.data import InventoryData
from ansible.inventory.host import Host

from paddock_patches import Original
from paddock_run import Variables


@dataclass
class HostRecord:
    # Whether the project's variables describe a real server rather than its node.
    is_server: bool = False
    # None for a host that the inventory does not list.
    is_controller: bool | None = None
    # Whether the project sets ansible_connection, which outranks the connection keyword.
    has_connection: bool = False
    # Whether its node has the server's addresses or full name, so that the project's values stay.
    keeps_addresses: bool = False
    # Both are set only for a host without a node: its facts, and the directories of the inventories and playbooks.
    facts: Variables = field(default_factory=dict)
    vars_paths: list[str] = field(default_factory=list)
    # Both are empty unless the manifest and another inventory list the host.
    manifest_groups: set[str] = field(default_factory=set)
    project_groups: set[str | None] = field(default_factory=set)
    # The variables that a later source has overwritten.
    replaced: list[Variables] = field(default_factory=list)


records: defaultdict[Host, HostRecord] = defaultdict(HostRecord)


def node_address(variables: Variables) -> str | None:
    route: str | None = variables.get('paddock_route')
    return None if route == 'none' else route


def is_this_computer(host: Host) -> bool:
    is_controller = records[host].is_controller
    return host.name in constants.LOCALHOST if is_controller is None else is_controller


def is_local(connection: object) -> bool:
    return isinstance(connection, str) and connection.split('.')[-1] in ('local', 'mitogen_local')


def add_host(original: Original, inventory: InventoryData, host: str, group: str | None = None, port: int | None = None) -> str:
    """Ansible takes the file and the port of a host only from its first mention, which is in the manifest."""
    name: str = original(inventory, host, group, port)
    added, source = inventory.hosts[host], inventory.current_source
    if not source or 'vm_address' not in added.vars:
        return name
    record = records[added]
    if record.project_groups:
        record.project_groups.add(group)
    elif source != added.vars.get('inventory_file'):
        record.manifest_groups = {each.name for each in added.get_groups() if added in each.hosts}
        record.project_groups = {'all', 'ungrouped', group}
        added.vars.update(inventory_file=source, inventory_dir=os.path.dirname(source))
        if port:
            added.vars['ansible_port'] = int(port)
    return name


def set_variable(original: Original, host: Host, key: str, value: object) -> None:
    if key in host.vars:
        records[host].replaced.append({key: host.vars[key]})
    original(host, key, value)
