"""Covers the connections that do not use the ssh program of Ansible's settings."""
from __future__ import annotations

import functools
import os
import re
import subprocess
from typing import Any

from ansible.errors import AnsibleConnectionFailure
from ansible.plugins.action import ActionBase
from ansible.plugins.connection import ConnectionBase

from paddock_hosts import node_address
from paddock_patches import Original
from paddock_run import WORK, Variables

# These speak SSH without the ssh program.
SSH_LIBRARIES = ('paramiko', 'libssh', 'network_cli', 'netconf')
SSH = os.path.join(WORK, 'transport', 'ssh')
# With these options, rsync changes files on the sending side, or chooses its own way to a server.
LOCAL_RSYNC_OPTION = re.compile(r'--(remove-s|log-file|(only-)?write-batch|rsh)|(?<![\w-])-[a-zA-Z]*e')


@functools.lru_cache(maxsize=None)
def leads_to_node(host: str, port: str) -> bool:
    """With -G, ssh connects nowhere."""
    command = [SSH, '-G', '-p', port, '--', host]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=60).returncode == 0


def pushes_to_node(arguments: Variables) -> bool:
    """Takes the arguments of synchronize after route_synchronize. An rsync daemon has two colons or a URL."""
    remote = re.match(r'(?:[^/:@]*@)?([^/:]+):(?!:|//)', str(arguments.get('dest')))
    if remote is None or LOCAL_RSYNC_OPTION.search(str(arguments.get('rsync_opts'))):
        return False
    return leads_to_node(remote[1], '22')


def refuse_ssh_libraries(original: Original, connection: ConnectionBase, *args: Any, **options: Any) -> None:
    name = str(connection.transport).split('.')[-1]
    if name in SSH_LIBRARIES:
        raise AnsibleConnectionFailure(
            'paddock: the connection plugin %s cannot be kept within the lab. Use ansible_connection: ssh' % name)
    original(connection, *args, **options)


def execute_module(original: Original, action: ActionBase, module_name: str | None = None, module_args: Variables | None = None,
                   *args: Any, **options: Any) -> Any:
    environment = action._task.environment
    try:
        if module_args and '_local_rsync_path' in module_args:
            route_synchronize(action, module_args, options.get('task_vars') or {})
        return original(module_name, module_args, *args, **options)
    finally:
        action._task.environment = environment


def route_synchronize(action: ActionBase, arguments: Variables, task_vars: Variables) -> None:
    """synchronize ignores the connection. It dials ansible_host with the first ssh on the PATH of its task."""
    address = node_address(task_vars)
    is_to_node = address and retarget(action, arguments, task_vars, address)
    if is_to_node or action._connection.transport == 'local':
        # The password is that of the real server, and would need sshpass.
        arguments['_local_rsync_password'] = None
    if action._connection.transport == 'local':
        environment: dict[str, str] = {}
        action._compute_environment_string(environment)
        environment['PATH'] = os.path.join(WORK, 'transport') + ':' + environment.get('PATH', os.environ['PATH'])
        action._task.environment = [environment]
    elif is_to_node:
        # rsync runs on another node, without ssh.sh.
        for name in ('ssh_args', '_ssh_args'):
            if arguments.get(name):
                arguments[name] = '-o ProxyCommand=none -o HostName=%s %s' % (address, arguments[name])


def retarget(action: ActionBase, arguments: Variables, task_vars: Variables, address: str) -> bool:
    """Gives the remote path the node's address and port, and the user of its connection. False if it names another host."""
    side = 'src' if arguments.get('mode') == 'pull' else 'dest'
    name = task_vars['inventory_hostname']
    host = task_vars['hostvars'][name].get('ansible_host') or task_vars['hostvars'][name].get('ansible_ssh_host') or name
    login, separator, path = arguments[side].partition('%s]:' % host if ':' in host else '%s:' % host)
    login = login.lstrip('[')
    if not separator or '/' in login or login[-1:] not in ('', '@'):
        return False
    if login and 'ansible_ssh_user' in task_vars and not action._task.args[side].startswith(login):
        login = '%s@' % action._templar.template(task_vars['ansible_ssh_user'])
    arguments['dest_port'] = 22
    arguments[side] = '%s%s:%s' % (login, address, path)
    return True
