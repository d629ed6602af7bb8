"""The vars plugin of a playbook step. It covers the routes that extra variables cannot pin."""
import os
import re

from ansible import constants, context
from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.inventory.host import Host
from ansible.plugins.action import ActionBase
from ansible.plugins.connection import ConnectionBase
from ansible.plugins.vars import BaseVarsPlugin
from ansible.plugins.vars.host_group_vars import VarsModule as VarsFiles
from ansible.template import Templar
from ansible.utils.display import Display
from ansible.vars.manager import VariableManager

WORK = __file__.rpartition('/ansible_collections/')[0]
# As extra variables, these would also apply to local tasks and to hosts without a node.
NODE_VARIABLES = ('ansible_host', 'ansible_user', 'ansible_connection', 'ansible_control_path')
# With vm_address, the project's values are those of a real server.
CREDENTIALS = ('ansible_ssh_pass', 'ansible_ssh_password', 'ansible_ssh_private_key_file')
# These speak SSH without the ssh program.
SSH_LIBRARIES = ('paramiko', 'libssh', 'network_cli', 'netconf')
# A lookup can run a program or ask a real service.
LOOKUP = re.compile(r'\b(lookup|query|q)\s*\(')

recorded = set()
# By host name: the values of ansible_ssh_user in the inventories and their vars files.
project_users = {}
# By host: the addresses that are templates or encrypted.
pending_addresses = {}


class VarsModule(BaseVarsPlugin):
    """Runs after the other vars plugins, and so outranks host_vars files but not a play."""

    def get_vars(self, loader, path, entities, cache=True):
        variables = {}
        for entity in entities if isinstance(entities, list) else [entities]:
            if isinstance(entity, Host):
                if node_address(entity.vars):
                    names = NODE_VARIABLES + (CREDENTIALS if 'vm_address' in entity.vars else ())
                    variables.update((name, entity.vars[name]) for name in names if name in entity.vars)
                if entity.vars.get('paddock_root_login'):
                    variables.pop('ansible_user', None)
            elif entity.name == 'all':
                record_servers(loader, path, entity.get_hosts())
        return variables


def node_address(variables):
    route = variables.get('paddock_route')
    return None if route == 'none' else route


def record_servers(loader, path, hosts):
    """Collects the addresses and accounts that the project gives its hosts, whichever value takes precedence."""
    if not recorded:
        warn_about_differences(hosts)
    hosts = [host for host in hosts if (path, host.name) not in recorded]
    groups = {group for host in hosts for group in host.get_groups()}
    by_group = {group: [group.vars, read_vars_files(loader, path, group)] for group in groups}
    names = []
    for host in hosts:
        recorded.add((path, host.name))
        names.append(host.name)
        sources = [host.vars, read_vars_files(loader, path, host)] + getattr(host, 'paddock_replaced', [])
        for group in host.get_groups():
            sources += by_group[group]
        project_users.setdefault(host.name, []).extend(values_of(sources, 'ansible_ssh_user'))
        for value in values_of(sources, 'ansible_host') + values_of(sources, 'ansible_ssh_host'):
            if is_literal(value):
                names.append(value)
            elif not (isinstance(value, str) and LOOKUP.search(value)):
                pending_addresses.setdefault(host, []).append(value)
    refuse_names(names)


def warn_about_differences(hosts):
    """The project's inventory can change after its conversion."""
    converted = [host for host in hosts if hasattr(host, 'paddock_project_groups')]
    missing = [host.name for host in hosts if host.vars.get('paddock_route') == 'none'
               and host.name not in constants.LOCALHOST and 'vm_skip' not in host.vars]
    if converted and missing:
        Display().warning('paddock: these hosts have no node, so plays see their real addresses: %s. To add them, '
                          'repeat paddock init --from' % ', '.join(missing[:10] + ['...'] * (len(missing) > 10)))
    for host in converted:
        for group in sorted(host.paddock_manifest_groups - host.paddock_project_groups):
            Display().warning('paddock: only the manifest puts %s in the group %s' % (host.name, group))


def values_of(sources, name):
    return [variables[name] for variables in sources if variables.get(name) is not None]


def record_pending_addresses(manager):
    while pending_addresses:
        host, values = pending_addresses.popitem()
        try:
            variables = original_get_variables(manager, host=host)
            addresses = [evaluate(manager._loader, variables, value) for value in values]
            refuse_names(u'%s' % (address,) for address in addresses if address is not None)
        except AnsibleError:
            # No task can read this address either.
            continue


def refuse_names(names):
    """ssh.sh refuses these names and addresses unless they are a node's."""
    names = set(names).difference(constants.LOCALHOST, [''])
    if names:
        with open(os.path.join(WORK, 'inventory-names'), 'ab') as listing:
            listing.write(''.join(name + '\n' for name in names).encode('utf-8'))


def read_vars_files(loader, path, entity):
    try:
        return VarsFiles().get_vars(loader, path, [entity])
    except AnsibleError:
        # A host outside the limit may have a vault that the step cannot open.
        return {}


def get_variables(manager, play=None, host=None, task=None, *args, **options):
    variables = original_get_variables(manager, play, host, task, *args, **options)
    record_pending_addresses(manager)
    if host and node_address(variables):
        if task:
            keyword = task.remote_user or (play and play.remote_user) or context.CLIARGS.get('remote_user')
            choose_account(manager._loader, variables, keyword)
            if 'vm_address' in host.vars:
                replace_project_user(manager._loader, host, variables)
        elif 'paddock_login_user' in variables:
            variables.setdefault('ansible_user', variables['paddock_login_user'])
    return variables


def choose_account(loader, variables, keyword):
    """A task that asks for root gets it with vm_root_login, and otherwise a warning. Other tasks get the login user."""
    def is_root(user):
        return bool(user) and evaluate(loader, variables, user) == 'root'

    if 'paddock_login_user' in variables:
        wanted = variables.get('ansible_ssh_user') or variables.get('ansible_user') or keyword
        variables.setdefault('ansible_user', variables['paddock_login_user'])
        user = evaluate(loader, variables, wanted or '')
        if user is None:
            variables['ansible_ssh_user'] = wanted
        elif 'ansible_ssh_user' not in variables:
            user = 'root' if user == 'root' else variables['paddock_login_user']
            variables.update(ansible_user=user, ansible_ssh_user=user)
    elif not variables.get('paddock_root_login'):
        if any(map(is_root, (keyword, variables.get('ansible_user'), variables.get('ansible_ssh_user')))):
            # Ansible shows each text once.
            Display().warning('paddock: the playbook asks to log in as root, which Paddock sets up only on request. '
                              'Set vm_root_login: true in the manifest, and run paddock up')


def replace_project_user(loader, host, variables):
    """A node lacks the accounts of the real server. A play can still choose an account that it has created."""
    user = variables.get('ansible_ssh_user')
    login_user = host.vars.get('paddock_login_user') or host.vars.get('ansible_user')
    if not login_user or user not in project_users.get(host.name, ()):
        return
    if not (variables.get('paddock_root_login') and evaluate(loader, variables, user) == 'root'):
        variables.update(ansible_user=login_user, ansible_ssh_user=login_user)


def is_literal(value):
    return isinstance(value, str) and '{' not in value


def evaluate(loader, variables, value):
    """None for a template that only the task can evaluate, as in a loop."""
    if is_literal(value):
        return value
    try:
        return Templar(loader=loader, variables=variables).template(value)
    except AnsibleError:
        return None


def execute_module(action, module_name=None, module_args=None, *args, **options):
    environment = action._task.environment
    try:
        if module_args and '_local_rsync_path' in module_args:
            route_synchronize(action, module_args, options.get('task_vars') or {})
        return original_execute_module(action, module_name, module_args, *args, **options)
    finally:
        action._task.environment = environment


def route_synchronize(action, arguments, task_vars):
    """synchronize ignores the connection. It dials ansible_host with the first ssh on the PATH of its task."""
    address = node_address(task_vars)
    is_to_node = address and retarget(action, arguments, task_vars, address)
    if action._connection.transport == 'local':
        environment = {}
        action._compute_environment_string(environment)
        environment['PATH'] = os.path.join(WORK, 'transport') + ':' + environment.get('PATH', os.environ['PATH'])
        action._task.environment = [environment]
    elif is_to_node:
        # rsync runs on another node, without ssh.sh.
        for name in ('ssh_args', '_ssh_args'):
            if arguments.get(name):
                arguments[name] = '-o ProxyCommand=none -o HostName=%s %s' % (address, arguments[name])


def retarget(action, arguments, task_vars, address):
    """Gives the remote path the node's address and port, and the user of its connection. False if it names another host."""
    side = 'src' if arguments.get('mode') == 'pull' else 'dest'
    host = task_vars['hostvars'][task_vars['inventory_hostname']].get('ansible_host', address)
    login, separator, path = arguments[side].partition('%s]:' % host if ':' in host else '%s:' % host)
    login = login.lstrip('[')
    if not separator or '/' in login or login[-1:] not in ('', '@'):
        return False
    if login and 'ansible_ssh_user' in task_vars and not action._task.args[side].startswith(login):
        login = '%s@' % action._templar.template(task_vars['ansible_ssh_user'])
    arguments['dest_port'] = 22
    arguments[side] = '%s%s:%s' % (login, address, path)
    return True


def init_connection(connection, *args, **options):
    name = str(connection.transport).split('.')[-1]
    if name in SSH_LIBRARIES:
        raise AnsibleConnectionFailure(
            'paddock: a step cannot keep the connection plugin %s within the lab. Use ansible_connection: ssh' % name)
    original_init_connection(connection, *args, **options)


# Ansible has no hook for these, and a plugin of the same name would not replace a fully qualified one.
original_get_variables, VariableManager.get_vars = VariableManager.get_vars, get_variables
original_execute_module, ActionBase._execute_module = ActionBase._execute_module, execute_module
original_init_connection, ConnectionBase.__init__ = ConnectionBase.__init__, init_connection
