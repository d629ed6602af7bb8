"""Gives each host of the inventory the route to its node, or a route that leads nowhere."""
from __future__ import annotations

import ipaddress
import os
import re
from typing import Tuple

from ansible import constants, context
from ansible.inventory.helpers import sort_groups
from ansible.inventory.host import Host
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader

from paddock_facts import give_facts
from paddock_hosts import is_local, node_address, records
from paddock_run import Node, Variables, append, lab, warn
from paddock_servers import ADDRESS_VARIABLES, new_addresses, node_endpoints, record_servers, refuse_names, renumber
from paddock_templates import is_literal
from paddock_vars_files import read_vars_files

# A play writes these to a firewall or to sshd_config. ssh.sh needs neither to reach a node.
PORT_VARIABLES = ('ansible_port', 'ansible_ssh_port')
# No other connection plugin would consult the route.
NO_ROUTE = {'paddock_route': 'none', 'ansible_connection': 'ssh'}
# A sample inventory gives all of its hosts a value such as x.x.x.x or <address>.
PLACEHOLDER = re.compile(r'[^a-z\d.:-]|(^|\.)x+$|^0\.0\.0\.0$')
FULL_NAME = re.compile(r'.+\.[a-z][a-z\d-]*\.?')

Endpoint = Tuple[str, str]


def route_hosts(inventory: InventoryManager) -> None:
    playbooks = context.CLIARGS['args'] if isinstance(context.CLIARGS['args'], tuple) else ()
    paths = [os.path.abspath(path if os.path.isdir(path) else os.path.dirname(path))
             for path in inventory._sources + list(playbooks) if os.path.exists(path)]
    variables = {host: project_variables(inventory._loader, paths, host) for host in inventory.hosts.values()}
    endpoints = {host: endpoint_of(host, variables[host]) for host in variables}
    is_foreign = not reads_manifest(inventory)
    for host in variables:
        records[host].is_server = is_foreign or 'vm_address' in host.vars
        # paddock-inventory sets both variables.
        records[host].has_connection = 'ansible_connection' in variables[host] and 'paddock_private_interface' not in host.vars
    nodes = find_nodes(inventory, endpoints)
    find_new_addresses(inventory, nodes, endpoints)
    for host, node in nodes.items():
        target, port = endpoints[host]
        address = node['variables']['paddock_route']
        node_endpoints.update(((name, port), address) for name in (target, host.name.lower(), address, *node['serverAddresses']))
        warn_about_outside_address(host, node, target)
    for entity in list(variables) + list(inventory.groups.values()):
        entity.vars = renumber(entity.vars)
    for host in variables:
        records[host].is_controller = host not in nodes and is_controller(host, variables[host], endpoints[host])
        if records[host].is_controller:
            continue
        set_route(host, nodes.get(host), endpoints[host][0])
        if host not in nodes:
            give_facts(inventory._loader, paths, host, endpoints[host][0])
    refuse_names(address for node in lab['nodes'] for address in node['serverAddresses'])
    for path in paths or [os.getcwd()]:
        record_servers(inventory._loader, path, list(variables))
    # ssh.sh refuses every connection until this list exists.
    append('inventory-names', '')


def warn_about_outside_address(host: Host, node: Node, target: str) -> None:
    try:
        address = ipaddress.ip_address(target)
    except ValueError:
        return
    if node['serverAddresses'] and not address.is_loopback and str(address) not in node['serverAddresses'] + node['names']:
        warn('the vm_server_addresses of %s lack its address %s, so that does not lead to its node' % (host.name, address))


def set_route(host: Host, node: Node | None, target: str) -> None:
    record, route = records[host], node['variables'] if node else NO_ROUTE
    keeps_name = record.is_server and lab['keepsInventory'] and FULL_NAME.fullmatch(target)
    record.keeps_addresses = bool(node and (node['serverAddresses'] or keeps_name))
    for name, value in route.items():
        if name in ADDRESS_VARIABLES:
            # Templates read ansible_ssh_host, and ssh.sh does not need the loopback address in it.
            if not record.keeps_addresses:
                host.set_variable(name, route['ansible_host'])
        elif not (record.is_server and name in PORT_VARIABLES):
            host.set_variable(name, value)


def reads_manifest(inventory: InventoryManager) -> bool:
    return os.path.realpath(lab['manifest']) in [os.path.realpath(source) for source in inventory._sources]


def project_variables(loader: DataLoader, paths: list[str], host: Host) -> Variables:
    variables: Variables = {}
    for entities in (sort_groups(host.get_groups()), [host]):
        files = [read_vars_files(loader, path, entity) for path in paths for entity in entities]
        for source in [entity.vars for entity in entities] + files:
            variables.update(source)
    return variables


def endpoint_of(host: Host, variables: Variables) -> Endpoint:
    """The address and port that the project would dial. The address is empty if only a task can know it."""
    target = variables.get('ansible_ssh_host') or variables.get('ansible_host') or host.name
    port = variables.get('ansible_ssh_port') or variables.get('ansible_port') or 22
    is_known = is_literal(target) and (isinstance(port, int) or is_literal(port))
    return (target.lower(), str(port)) if is_known and not PLACEHOLDER.search(target.lower()) else ('', '')


def is_controller(host: Host, variables: Variables, endpoint: Endpoint) -> bool:
    """A local connection to a host with an address is for a run on that server."""
    has_address = lab['confinesPlays'] and '.' in endpoint[0] and endpoint[0] not in constants.LOCALHOST
    return host.name in constants.LOCALHOST or (is_local(variables.get('ansible_connection')) and not has_address)


def find_nodes(inventory: InventoryManager, endpoints: dict[Host, Endpoint]) -> dict[Host, Node]:
    """A host has the node of its name, or that of another name of its server."""
    nodes: dict[Host, Node] = {}
    by_endpoint: dict[Endpoint, list[Node]] = {}
    for node in lab['nodes']:
        host = inventory.hosts.get(node['key'])
        if host is None:
            for name in {*node['names'], *node['serverAddresses']}:
                by_endpoint.setdefault((name, '22'), []).append(node)
            continue
        nodes[host] = node
        if records[host].is_server and endpoints[host][0]:
            by_endpoint.setdefault(endpoints[host], []).append(node)
    for host, endpoint in endpoints.items():
        is_free = host not in nodes and host.name not in lab['skipped'] and host.name not in constants.LOCALHOST
        if is_free and len(by_endpoint.get(endpoint, ())) == 1:
            nodes[host] = with_own_connection(by_endpoint[endpoint][0], len(nodes))
            records[host].is_server = True
    return nodes


def with_own_connection(node: Node, number: int) -> Node:
    """Two names run their tasks at the same time, and Dropbear can fail concurrent sessions on one connection."""
    path = node['variables'].get('ansible_control_path', '').replace('/', '/%d-' % number)
    copy = node.copy()
    copy['variables'] = dict(node['variables'], ansible_control_path=path)
    return copy


def find_new_addresses(inventory: InventoryManager, nodes: dict[Host, Node], endpoints: dict[Host, Endpoint]) -> None:
    """Leaves out an address that has a second meaning: another server, a node, or a key of hostvars."""
    taken = set(inventory.hosts).union(constants.LOCALHOST, *[node['names'] + node['serverAddresses'] for node in lab['nodes']])
    routes: dict[str, set[str | None]] = {}
    for host, (target, _) in endpoints.items():
        if re.match(r'[\d.]+$', target) and target not in taken:
            is_moved = host in nodes and records[host].is_server and not nodes[host]['serverAddresses']
            routes.setdefault(target, set()).add(node_address(nodes[host]['variables']) if is_moved else None)
    for real, (new, *others) in routes.items():
        if new and not others:
            new_addresses[real] = new
