"""Keeps the project's variables from leading a host away from its node, where extra variables cannot pin them."""
from __future__ import annotations

from typing import Any

from ansible import context
from ansible.inventory.group import Group
from ansible.inventory.host import Host
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.play import Play
from ansible.playbook.task import Task
from ansible.utils.vars import combine_vars
from ansible.vars.manager import VariableManager

from paddock_accounts import choose_account, replace_project_user, warn_about_account
from paddock_facts import add_facts
from paddock_hosts import is_local, is_this_computer, node_address, records
from paddock_missing_facts import record_reader
from paddock_patches import Original
from paddock_run import Variables, is_main_process, lab, warn
from paddock_servers import ADDRESS_VARIABLES, record_pending_addresses, record_servers, refuse_names, renumber
from paddock_templates import evaluate, is_literal
from paddock_vars_files import read_added_directory

# As extra variables, these would also apply to local tasks and to hosts without a node.
NODE_VARIABLES = ('ansible_user', 'ansible_connection', 'ansible_control_path')
CREDENTIALS = ('ansible_ssh_pass', 'ansible_ssh_password', 'ansible_ssh_private_key_file')

# By the ID of a task.
connection_keywords: dict[str, object] = {}


def get_vars_from_path(original: Original, loader: DataLoader, path: str, entities: list[Host | Group], stage: str) -> Variables:
    """Follows the vars plugins, and so outranks host_vars files but not a play."""
    added: Variables = {}
    for entity in entities if stage == 'task' and lab['overrides'] else ():
        added = combine_vars(added, read_added_directory(loader, path, entity))
    variables = renumber(combine_vars(added, original(loader, path, entities, stage)))
    for entity in entities if stage == 'task' else ():
        if not isinstance(entity, Host):
            if entity.name == 'all':
                record_servers(loader, path, entity.get_hosts())
        elif node_address(entity.vars):
            names = NODE_VARIABLES + (CREDENTIALS if records[entity].is_server else ())
            names += () if records[entity].keeps_addresses else ADDRESS_VARIABLES
            kept = ('ansible_user',) if entity.vars.get('paddock_root_login') else ()
            variables.update((name, entity.vars[name]) for name in names if name in entity.vars and name not in kept)
        elif lab['confinesPlays'] and records[entity].is_controller is False:
            variables['ansible_connection'] = 'ssh'
    return variables


def check_extra_variables(variables: Variables) -> None:
    refuse_names(variables[name] for name in ADDRESS_VARIABLES if is_literal(variables.get(name)))
    # It would also apply to tasks that are delegated to a server.
    if lab['confinesPlays'] and variables.pop('ansible_connection', 'ssh') != 'ssh':
        warn('ignored the extra variable ansible_connection, so that plays run in the nodes')


def get_variables(original: Original, manager: VariableManager, play: Play | None = None, host: Host | None = None,
                  task: Task | None = None, *args: Any, **options: Any) -> Variables:
    variables: Variables = original(manager, play, host, task, *args, **options)
    record_pending_addresses(manager._loader, lambda server: dict(original(manager, host=server)))
    if host and records[host].facts:
        add_facts(variables, records[host].facts)
    if host and not task and records[host].vars_paths:
        record_reader(host)
    if host and task:
        choose_connection(manager._loader, play, host, task, variables)
    if host and node_address(variables):
        if task:
            keyword = task.remote_user or (play and play.remote_user) or context.CLIARGS.get('remote_user')
            choose_account(manager._loader, variables, keyword)
            if records[host].is_server:
                replace_project_user(manager._loader, host, variables)
            warn_about_account(manager._loader, task, variables, keyword)
        elif 'paddock_login_user' in variables:
            variables.setdefault('ansible_user', variables['paddock_login_user'])
    return variables


def connection_keyword(task: Task) -> object:
    """In version 2.22, a worker overwrites the keyword with the connection of the previous loop item."""
    if is_main_process():
        connection_keywords[task._uuid] = task.connection
    return connection_keywords.get(task._uuid, task.connection)


def choose_connection(loader: DataLoader, play: Play | None, host: Host, task: Task, variables: Variables) -> None:
    """Only its own variables, a delegation or, with local_tasks, its keyword move a task from a server to this computer."""
    written = connection_keyword(task)
    if is_this_computer(host):
        return
    if 'ansible_connection' in task.get_vars():
        return
    if lab['checksConnections'] and play and written != play.connection and not records[host].has_connection:
        keyword = evaluate(loader, variables, written)
        if keyword is None or is_local(keyword):
            variables['ansible_connection'] = written
            return
    chosen = evaluate(loader, variables, variables.get('ansible_connection') or context.CLIARGS.get('connection'))
    is_added = 'paddock_route' not in host.vars and 'ansible_connection' in host.vars
    if lab['confinesPlays'] and not is_added and (chosen is None or is_local(chosen)):
        variables['ansible_connection'] = 'ssh'
    elif is_local(chosen) or not (is_local(written) and 'ansible_connection' in variables):
        return
    if not task.delegate_to and task.action != 'meta':
        warn('ignored a local connection, so its tasks run in the node. For this computer, use delegate_to: localhost')
