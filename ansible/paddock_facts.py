"""Gives a host without a node the facts that the inventory states or an override supplies. Templates often list every server."""
from __future__ import annotations

import ipaddress
import os
from typing import Mapping

from ansible.errors import AnsibleError
from ansible.inventory.group import Group
from ansible.inventory.helpers import sort_groups
from ansible.inventory.host import Host
from ansible.parsing.dataloader import DataLoader
from ansible.utils.vars import merge_hash

from paddock_hosts import records
from paddock_overrides import record_use
from paddock_run import Variables, lab, project_path, warn
from paddock_vars_files import find_overrides


def give_facts(loader: DataLoader, paths: list[str], host: Host, target: str) -> None:
    """`paths` are the directories of the inventories and playbooks."""
    record = records[host]
    record.vars_paths = [path for path in dict.fromkeys(paths + [lab['project']]) if not os.path.isabs(project_path(path))]
    record.facts = stated_facts(host.name, target) if lab['keepsInventory'] else {}
    entities: list[Host | Group] = [*sort_groups(host.get_groups()), host]
    for entity in entities:
        for path in record.vars_paths:
            for file in find_overrides(loader, path, entity):
                record.facts = merge_hash(record.facts, supplied_facts(loader, file))


def supplied_facts(loader: DataLoader, file: str) -> Variables:
    """Ansible replaces a variable ansible_facts. The names may have the prefix that the setup module prints."""
    try:
        variables = loader.load_from_file(file)
    except AnsibleError:
        # Ansible reports this file if a task reads the host's variables.
        return {}
    if not isinstance(variables, Mapping) or 'ansible_facts' not in variables:
        return {}
    record_use(file)
    facts = variables['ansible_facts']
    if not isinstance(facts, Mapping):
        warn(f'ignored ansible_facts in {project_path(file)}, because it is not a mapping, such as {{hostname: db1}}')
        return {}
    return {fact_name(str(name)): value for name, value in facts.items()}


def fact_name(name: str) -> str:
    """The key in ansible_facts."""
    return name[len('ansible_'):] if name.startswith('ansible_') and name != 'ansible_local' else name


def stated_facts(name: str, target: str) -> Variables:
    """Takes the host's name in the inventory, and its ansible_host if that is literal."""
    facts: Variables = {}
    for text in filter(None, (target, name)):
        try:
            address = ipaddress.ip_address(text)
        except ValueError:
            facts['hostname'] = text.split('.')[0]
            if '.' in text:
                facts['fqdn'] = text
            continue
        if not address.is_loopback:
            facts.setdefault(f'default_ipv{address.version}', {'address': str(address)})
            facts.setdefault(f'all_ipv{address.version}_addresses', [str(address)])
    return facts


def add_facts(variables: Variables, facts: Variables) -> None:
    """The project's own values win."""
    variables['ansible_facts'] = dict(facts, **variables.get('ansible_facts', {}))
    for name, value in facts.items():
        if name == 'ansible_local':
            variables[name] = variables.get(name) or value
        else:
            variables.setdefault('ansible_' + name, value)
