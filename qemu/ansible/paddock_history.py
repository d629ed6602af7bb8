"""Keeps the host variables that a later inventory replaces, such as the real address of a node, for paddock_step.py."""
from ansible.inventory.host import Host
from ansible.plugins.inventory import BaseInventoryPlugin


class InventoryModule(BaseInventoryPlugin):
    """Reads no inventory. Ansible loads inventory plugins before the first inventory, and vars plugins after the last."""

    NAME = 'paddock.lab.paddock_history'

    def verify_file(self, path):
        return False


def set_variable(host, key, value):
    if key in host.vars:
        vars(host).setdefault('paddock_replaced', []).append({key: host.vars[key]})
    original_set_variable(host, key, value)


original_set_variable, Host.set_variable = Host.set_variable, set_variable
