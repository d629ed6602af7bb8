"""Lists the hosts of each group in the project's order, although Ansible reads the manifest first."""
from __future__ import annotations

import os

from ansible.inventory.group import Group
from ansible.inventory.host import Host
from ansible.inventory.manager import InventoryManager

from paddock_patches import Original
from paddock_run import lab

# The position of each host that the project's own inventory has in the group.
positions: dict[Group, dict[str, int]] = {}


def keep_project_order(inventory: InventoryManager) -> None:
    """Without keepsInventory, labs have the released order, from which their nodes may have derived IDs."""
    sources = [source for source in inventory._sources if os.path.realpath(source) != os.path.realpath(lab['manifest'])]
    if len(sources) in (0, len(inventory._sources)) or not lab['keepsInventory']:
        return
    for name, group in InventoryManager(inventory._loader, sources).groups.items():
        if name in inventory.groups:
            positions[inventory.groups[name]] = {host.name: index for index, host in enumerate(group.get_hosts())}
    inventory.clear_caches()
    inventory._inventory._groups_dict_cache = {}


def get_hosts(original: Original, group: Group) -> list[Host]:
    hosts: list[Host] = original(group)
    order = positions.get(group, {})
    return sorted(hosts, key=lambda host: order.get(host.name, len(order))) if order else hosts
