"""Prints the groups of each list of inventory files on stdin, or null for a list that Ansible rejects."""
import json
import sys

from ansible.errors import AnsibleError
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.plugins import loader


def has_fixed_order(group):
    """Ansible visits the groups of one level in the order of a set, which varies between runs."""
    parents = [child for child in group.child_groups if child.child_groups]
    return len(parents) < 2 and all(map(has_fixed_order, parents))


def describe(sources):
    try:
        inventory = InventoryManager(DataLoader(), sources)
    except AnsibleError:
        return None
    unordered = [name for name, group in inventory.groups.items() if not has_fixed_order(group)]
    return {'groups': inventory.get_groups_dict(), 'unordered': unordered}


if hasattr(loader, 'init_plugin_loader'):
    loader.init_plugin_loader()
json.dump([describe(sources) for sources in json.load(sys.stdin)], sys.stdout)
