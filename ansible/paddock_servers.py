"""Collects the real addresses and accounts of the inventory's servers."""
from __future__ import annotations

from typing import Any, Callable, Collection, Iterable

from ansible import constants
from ansible.errors import AnsibleError
from ansible.inventory.host import Host
from ansible.parsing.dataloader import DataLoader

from paddock_hosts import records
from paddock_run import Variables, append
from paddock_templates import evaluate, has_lookup, is_literal
from paddock_vars_files import read_vars_files

ADDRESS_VARIABLES = ('ansible_host', 'ansible_ssh_host')

# The directories of vars files that have been read for each host name.
recorded: set[tuple[str, str]] = set()
# By host name: the values of ansible_ssh_user in the inventories and their vars files.
project_users: dict[str, list[object]] = {}
# The addresses that are templates or encrypted.
pending_addresses: dict[Host, list[object]] = {}
# By the real address of a server: the address of its node.
new_addresses: dict[str, str] = {}
# By a name or address of a server and its SSH port: the address of its node.
node_endpoints: dict[tuple[str, str], str] = {}


def renumber(variables: Variables) -> Variables:
    """A variable such as ip often repeats the address of a server."""
    return {name: new_addresses.get(value, value) if isinstance(value, str) and name not in ADDRESS_VARIABLES else value
            for name, value in variables.items()}


def record_servers(loader: DataLoader, path: str, hosts: Collection[Host]) -> None:
    """Collects the addresses and accounts that the project gives its hosts, whichever value takes precedence."""
    hosts = [host for host in hosts if (path, host.name) not in recorded]
    groups = {group for host in hosts for group in host.get_groups()}
    by_group = {group: [group.vars, read_vars_files(loader, path, group)] for group in groups}
    names = []
    for host in hosts:
        recorded.add((path, host.name))
        names.append(host.name)
        sources = [host.vars, read_vars_files(loader, path, host)] + records[host].replaced
        for group in host.get_groups():
            sources += by_group[group]
        project_users.setdefault(host.name, []).extend(values_of(sources, 'ansible_ssh_user'))
        for value in values_of(sources, 'ansible_host') + values_of(sources, 'ansible_ssh_host'):
            if is_literal(value):
                names.append(value)
            elif not has_lookup(value):
                pending_addresses.setdefault(host, []).append(value)
    refuse_names(names)


def values_of(sources: list[Variables], name: str) -> list[Any]:
    return [variables[name] for variables in sources if variables.get(name) is not None]


def record_pending_addresses(loader: DataLoader, variables_of: Callable[[Host], Variables]) -> None:
    while pending_addresses:
        host, values = pending_addresses.popitem()
        try:
            variables = variables_of(host)
            addresses = [evaluate(loader, variables, value) for value in values]
            refuse_names(str(address) for address in addresses if address is not None)
        except AnsibleError:
            # No task can read this address either.
            continue


def refuse_names(names: Iterable[str]) -> None:
    """ssh.sh refuses these names and addresses unless they are a node's."""
    names = set(names).difference(constants.LOCALHOST, [''])
    if names:
        append('inventory-names', ''.join(name + '\n' for name in names))
