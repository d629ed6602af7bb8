"""The vars plugin of a playbook step. It covers the routes that extra variables cannot pin."""
import os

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
# These speak SSH without the ssh program.
SSH_LIBRARIES = ('paramiko', 'libssh', 'network_cli', 'netconf')

recorded = set()


class VarsModule(BaseVarsPlugin):
    """Runs after the other vars plugins, and so outranks host_vars files but not a play."""

    def get_vars(self, loader, path, entities, cache=True):
        variables = {}
        for entity in entities if isinstance(entities, list) else [entities]:
            if isinstance(entity, Host):
                if node_address(entity.vars):
                    variables.update((name, entity.vars[name]) for name in NODE_VARIABLES if name in entity.vars)
                if entity.vars.get('paddock_root_login'):
                    variables.pop('ansible_user', None)
            elif entity.name == 'all':
                record_names(loader, path, entity.get_hosts())
        return variables


def node_address(variables):
    route = variables.get('paddock_route')
    return None if route == 'none' else route


def record_names(loader, path, hosts):
    """Lists the names and addresses of the inventory's hosts, which ssh.sh refuses unless they are a node's."""
    names = set()
    for host in hosts:
        if (path, host.name) in recorded:
            continue
        recorded.add((path, host.name))
        names.add(host.name)
        for variables in (host.vars, read_host_vars(loader, path, host)):
            names.update(variables[name] for name in ('ansible_host', 'ansible_ssh_host')
                         if isinstance(variables.get(name), str))
    names.difference_update(constants.LOCALHOST, [''])
    if names:
        with open(os.path.join(WORK, 'inventory-names'), 'ab') as listing:
            listing.write(''.join(name + '\n' for name in names).encode('utf-8'))


def read_host_vars(loader, path, host):
    try:
        return VarsFiles().get_vars(loader, path, [host])
    except AnsibleError:
        # A host outside the limit may have a vault that the step cannot open.
        return {}


def get_variables(manager, play=None, host=None, task=None, *args, **options):
    variables = original_get_variables(manager, play, host, task, *args, **options)
    if host and node_address(variables):
        if task:
            keyword = task.remote_user or (play and play.remote_user) or context.CLIARGS.get('remote_user')
            choose_account(manager._loader, variables, keyword)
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


def evaluate(loader, variables, value):
    """None for a template that only the task can evaluate, as in a loop."""
    if isinstance(value, str) and '{' not in value:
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
