"""Keeps the project's variables from leading a host away from its node, where extra variables cannot pin them."""
import re

from ansible import constants, context
from ansible.errors import AnsibleError
from ansible.inventory.host import Host
from ansible.plugins.vars.host_group_vars import VarsModule as VarsFiles
from ansible.template import Templar
from ansible.vars import manager as manager_module, plugins as vars_plugins
from ansible.vars.manager import VariableManager

from paddock_run import append, is_this_computer, lab, node_address, warn, wrap

# As extra variables, these would also apply to local tasks and to hosts without a node.
NODE_VARIABLES = ('ansible_host', 'ansible_user', 'ansible_connection', 'ansible_control_path')
ADDRESS_VARIABLES = ('ansible_host', 'ansible_ssh_host')
CREDENTIALS = ('ansible_ssh_pass', 'ansible_ssh_password', 'ansible_ssh_private_key_file')
# A lookup can run a program or ask a real service.
LOOKUP = re.compile(r'\b(lookup|query|q)\s*\(')

recorded = set()
# By host name: the values of ansible_ssh_user in the inventories and their vars files.
project_users = {}
# By host: the addresses that are templates or encrypted.
pending_addresses = {}
# By the real address of a server: the address of its node.
new_addresses = {}


def get_vars_from_path(original, loader, path, entities, stage):
    """Follows the vars plugins, and so outranks host_vars files but not a play."""
    variables = renumber(original(loader, path, entities, stage))
    for entity in entities if stage == 'task' else ():
        if not isinstance(entity, Host):
            if entity.name == 'all':
                record_servers(loader, path, entity.get_hosts())
        elif node_address(entity.vars):
            names = NODE_VARIABLES + (CREDENTIALS if is_server(entity) else ())
            kept = ('ansible_user',) if entity.vars.get('paddock_root_login') else ()
            variables.update((name, entity.vars[name]) for name in names if name in entity.vars and name not in kept)
        elif lab['confinesPlays'] and not getattr(entity, 'paddock_is_controller', True):
            variables['ansible_connection'] = 'ssh'
    return variables


for module in (vars_plugins, manager_module):
    wrap(module, 'get_vars_from_path')(get_vars_from_path)


def is_server(host):
    """Whether the project's variables describe a real server rather than its node."""
    return getattr(host, 'paddock_is_server', False)


def renumber(variables):
    """A variable such as ip often repeats the address of a server."""
    return {name: new_addresses.get(value, value) if isinstance(value, str) and name not in ADDRESS_VARIABLES else value
            for name, value in variables.items()}


def check_extra_variables(variables):
    refuse_names(variables[name] for name in ADDRESS_VARIABLES if is_literal(variables.get(name)))
    # It would also apply to tasks that are delegated to a server.
    if lab['confinesPlays'] and variables.pop('ansible_connection', 'ssh') != 'ssh':
        warn('ignored the extra variable ansible_connection, so that plays run in the nodes')


def record_servers(loader, path, hosts):
    """Collects the addresses and accounts that the project gives its hosts, whichever value takes precedence."""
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
        append('inventory-names', u''.join(name + '\n' for name in names))


def read_vars_files(loader, path, entity):
    try:
        return VarsFiles().get_vars(loader, path, [entity])
    except AnsibleError:
        # A host outside the limit may have a vault that the run cannot open.
        return {}


def get_variables(manager, play=None, host=None, task=None, *args, **options):
    variables = original_get_variables(manager, play, host, task, *args, **options)
    record_pending_addresses(manager)
    if host and task:
        choose_connection(manager._loader, host, task, variables)
    if host and node_address(variables):
        if task:
            keyword = task.remote_user or (play and play.remote_user) or context.CLIARGS.get('remote_user')
            choose_account(manager._loader, variables, keyword)
            if is_server(host):
                replace_project_user(manager._loader, host, variables)
            warn_about_account(manager._loader, task, variables, keyword)
        elif 'paddock_login_user' in variables:
            variables.setdefault('ansible_user', variables['paddock_login_user'])
    return variables


def choose_connection(loader, host, task, variables):
    """Only its own variables or a delegation move a task from a server to this computer."""
    if is_this_computer(host):
        return
    if 'ansible_connection' in task.get_vars():
        return
    chosen = evaluate(loader, variables, variables.get('ansible_connection') or context.CLIARGS.get('connection'))
    is_added = 'paddock_route' not in host.vars and 'ansible_connection' in host.vars
    if lab['confinesPlays'] and not is_added and (chosen is None or is_local(chosen)):
        variables['ansible_connection'] = 'ssh'
    elif is_local(chosen) or not (is_local(task.connection) and 'ansible_connection' in variables):
        return
    if not task.delegate_to and task.action != 'meta':
        warn('ignored a local connection, so its tasks run in the node. For this computer, use delegate_to: localhost')


def is_local(connection):
    return isinstance(connection, str) and connection.split('.')[-1] in ('local', 'mitogen_local')


def warn_about_account(loader, task, variables, keyword):
    if keyword and not task.delegate_to:
        wanted, user = [evaluate(loader, variables, each or '') for each in (keyword, variables.get('ansible_ssh_user'))]
        if wanted and user and wanted not in ('root', user):
            warn('ignored remote_user: %s, and logged in as %s. For another account, set ansible_ssh_user' % (wanted, user))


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
            warn('the playbook asks to log in as root, which Paddock sets up only on request. '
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


original_get_variables, VariableManager.get_vars = VariableManager.get_vars, get_variables
