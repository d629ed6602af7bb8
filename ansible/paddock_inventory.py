"""Reads the project's inventory, gives each host the route to its node, and keeps the other hosts out of the plays."""
import os
import re

from ansible import constants, context
from ansible.inventory.data import InventoryData
from ansible.inventory.helpers import sort_groups
from ansible.inventory.manager import split_host_pattern

from paddock_run import append, is_this_computer, lab, node_address, set_argument, warn, wrap
from paddock_variables import is_literal, is_local, new_addresses, read_vars_files, record_servers, renumber

# A play writes these to a firewall or to sshd_config. ssh.sh needs neither to reach a node.
PORT_VARIABLES = ('ansible_port', 'ansible_ssh_port')
# No other connection plugin would consult the route.
NO_ROUTE = {'paddock_route': 'none', 'ansible_connection': 'ssh'}
# A sample inventory gives all of its hosts a value such as x.x.x.x or <address>.
PLACEHOLDER = re.compile(r'[^a-z\d.:-]|(^|\.)x+$|^0\.0\.0\.0$')


def read_inventory(inventory, sources):
    """The sources are those of the command line."""
    @wrap(inventory, 'parse_sources')
    def parse_sources(original, *args, **options):
        original(*args, **options)
        route_hosts(inventory)

    if lab['step']:
        constants.INVENTORY_ANY_UNPARSED_IS_FAILED = True
    configured, origin = constants.config.get_config_value_and_origin('DEFAULT_HOST_LIST')
    is_chosen = sources or (configured and origin != 'default')
    if is_chosen or any(map(os.path.exists, configured)):
        parse(inventory, sources or configured)
    # Distributions install a default inventory without hosts.
    if not is_chosen and not inventory.hosts:
        parse(inventory, [lab['manifest']] + list(lab['inventories']))
    warn_about_differences(inventory.hosts.values())
    select_hosts(inventory)


def parse(inventory, sources):
    inventory._sources, inventory._inventory = list(sources), InventoryData()
    set_argument('inventory', tuple(sources))
    if reads_manifest(inventory) and all(name.split('.')[-1] != 'yaml' for name in constants.INVENTORY_ENABLED):
        constants.INVENTORY_ENABLED.insert(0, 'yaml')
    inventory.clear_caches()
    inventory.parse_sources(cache=not context.CLIARGS.get('flush_cache'))


def reads_manifest(inventory):
    return os.path.realpath(lab['manifest']) in map(os.path.realpath, inventory._sources)


def route_hosts(inventory):
    playbooks = context.CLIARGS['args'] if isinstance(context.CLIARGS['args'], tuple) else ()
    paths = [os.path.abspath(path if os.path.isdir(path) else os.path.dirname(path))
             for path in inventory._sources + list(playbooks) if os.path.exists(path)]
    variables = {host: project_variables(inventory._loader, paths, host) for host in inventory.hosts.values()}
    endpoints = {host: endpoint_of(host, variables[host]) for host in variables}
    is_foreign = not reads_manifest(inventory)
    for host in variables:
        host.paddock_is_server = is_foreign or 'vm_address' in host.vars
    nodes = find_nodes(inventory, endpoints)
    find_new_addresses(inventory, nodes, endpoints)
    for entity in list(variables) + list(inventory.groups.values()):
        entity.vars = renumber(entity.vars)
    for host in variables:
        host.paddock_is_controller = host not in nodes and is_controller(host, variables[host], endpoints[host])
        if host.paddock_is_controller:
            continue
        route = nodes[host]['variables'] if host in nodes else NO_ROUTE
        for name, value in route.items():
            if not (host.paddock_is_server and name in PORT_VARIABLES):
                host.set_variable(name, value)
    for path in paths or [os.getcwd()]:
        record_servers(inventory._loader, path, list(variables))
    # ssh.sh refuses every connection until this list exists.
    append('inventory-names', u'')


def project_variables(loader, paths, host):
    variables = {}
    for entities in (sort_groups(host.get_groups()), [host]):
        files = [read_vars_files(loader, path, entity) for path in paths for entity in entities]
        for source in [entity.vars for entity in entities] + files:
            variables.update(source)
    return variables


def endpoint_of(host, variables):
    """The address and port that the project would dial. The address is empty if only a task can know it."""
    target = variables.get('ansible_ssh_host') or variables.get('ansible_host') or host.name
    port = variables.get('ansible_ssh_port') or variables.get('ansible_port') or 22
    is_known = is_literal(target) and (isinstance(port, int) or is_literal(port))
    return (target.lower(), str(port)) if is_known and not PLACEHOLDER.search(target.lower()) else ('', '')


def is_controller(host, variables, endpoint):
    """A local connection to a host with an address is for a run on that server."""
    has_address = lab['confinesPlays'] and '.' in endpoint[0] and endpoint[0] not in constants.LOCALHOST
    return host.name in constants.LOCALHOST or (is_local(variables.get('ansible_connection')) and not has_address)


def find_nodes(inventory, endpoints):
    """A host has the node of its name, or that of another name of its server."""
    nodes, by_endpoint = {}, {}
    for node in lab['nodes']:
        host = inventory.hosts.get(node['key'])
        if host is None:
            for name in node['names']:
                by_endpoint.setdefault((name, '22'), []).append(node)
            continue
        nodes[host] = node
        if host.paddock_is_server and endpoints[host][0]:
            by_endpoint.setdefault(endpoints[host], []).append(node)
    for host, endpoint in endpoints.items():
        is_free = host not in nodes and host.name not in lab['skipped'] and host.name not in constants.LOCALHOST
        if is_free and len(by_endpoint.get(endpoint, ())) == 1:
            nodes[host] = with_own_connection(by_endpoint[endpoint][0], len(nodes))
            host.paddock_is_server = True
    return nodes


def with_own_connection(node, number):
    """Two names run their tasks at the same time, and Dropbear can fail concurrent sessions on one connection."""
    path = node['variables'].get('ansible_control_path', '').replace('/', '/%d-' % number)
    return dict(node, variables=dict(node['variables'], ansible_control_path=path))


def find_new_addresses(inventory, nodes, endpoints):
    """Leaves out an address that has a second meaning: another server, a node, or a key of hostvars."""
    taken = set(inventory.hosts).union(constants.LOCALHOST, *[node['names'] for node in lab['nodes']])
    routes = {}
    for host, (target, _) in endpoints.items():
        if re.match(r'[\d.]+$', target) and target not in taken:
            is_moved = host in nodes and host.paddock_is_server
            routes.setdefault(target, set()).add(node_address(nodes[host]['variables']) if is_moved else None)
    new_addresses.update((real, new.pop()) for real, new in routes.items() if len(new) == 1 and None not in new)


def warn_about_differences(hosts):
    """The project's inventory can change after its conversion."""
    converted = [host for host in hosts if hasattr(host, 'paddock_project_groups')]
    missing = [host.name for host in hosts if not node_address(host.vars) and not host.paddock_is_controller
               and not (lab['step'] and host.name in lab['skipped'])]
    if missing and (converted or not lab['step']):
        warn('left out %d %s without a node: %s' % (
            len(missing), 'host' if len(missing) == 1 else 'hosts', ', '.join(missing[:5] + ['...'] * (len(missing) > 5))))
    for host in converted:
        for group in sorted(host.paddock_manifest_groups - host.paddock_project_groups):
            warn('only the manifest puts %s in the group %s' % (host.name, group))


def select_hosts(inventory):
    """Plays run on the nodes, and on this computer only if the command line names it."""
    step, limit, pattern = lab['step'], context.CLIARGS.get('subset'), context.CLIARGS['args']
    named = split_host_pattern([limit or '', '' if isinstance(pattern, tuple) else pattern])
    routes = {node_address(node['variables']) for node in lab['nodes']
              if not step or node['key'] in step['limit'].split(',')}
    if step and limit == step['limit']:
        others = [name for name, host in inventory.hosts.items() if name not in named and node_address(host.vars) in routes]
        set_argument('subset', ','.join([limit] + others))

    def is_selected(host):
        if not is_this_computer(host):
            return node_address(host.vars) in routes
        return host.name in named or (host.name in constants.LOCALHOST and not set(named).isdisjoint(constants.LOCALHOST))

    @wrap(inventory, 'get_hosts')
    def get_hosts(original, pattern='all', ignore_limits=False, *args, **options):
        hosts = original(pattern, ignore_limits, *args, **options)
        return hosts if ignore_limits else list(filter(is_selected, hosts))
