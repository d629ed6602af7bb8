"""Gives a host without a node the facts that the inventory itself states, because templates often list every server."""
from __future__ import annotations

import ipaddress

from paddock_run import Variables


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
        variables.setdefault('ansible_' + name, value)
