"""Does the work of a local wait_for on a node's SSH port. On this computer, the node's address leads elsewhere."""
from __future__ import annotations

import re
import subprocess
import time

from ansible.playbook.task import Task

from paddock_connections import SSH, leads_to_node
from paddock_hosts import node_address
from paddock_run import Variables
from paddock_servers import node_endpoints
from paddock_templates import evaluate

# By state: whether the server must answer.
STATES = {'started': True, 'present': True, 'stopped': False, 'absent': False}
LOGIN_SECONDS = 10


def wait_for_node(task: Task, variables: Variables) -> Variables | None:
    """None if the task waits for something else."""
    arguments = {name: value for name, value in task.args.items() if value is not None}
    host, port, state = str(arguments.get('host', '')), str(arguments.get('port', '')), arguments.get('state', 'started')
    node = find_node(task, variables, host, port) if host and port.isdigit() and state in STATES else None
    if node is None:
        return None
    if task.check_mode:
        return {'changed': False, 'skipped': True, 'msg': 'wait_for does not support check mode'}
    start = time.monotonic()
    time.sleep(float(arguments.get('delay', 0)))
    expected = str(arguments.get('search_regex', '')) if STATES[state] else ''
    while True:
        banner = read_banner(node, int(arguments.get('connect_timeout', 5)))
        elapsed = int(time.monotonic() - start)
        if bool(banner and re.search(expected, banner)) == STATES[state]:
            return {'changed': False, 'elapsed': elapsed, 'port': int(port), 'state': state}
        if elapsed >= float(arguments.get('timeout', 300)):
            found = f'answers with {banner}' if banner else 'does not answer'
            message = f'Timeout when waiting for {host}:{port}. The SSH server of the node {found}'
            return {'failed': True, 'elapsed': elapsed, 'msg': arguments.get('msg', message)}
        time.sleep(float(arguments.get('sleep', 1)))


def find_node(task: Task, variables: Variables, host: str, port: str) -> str | None:
    """Returns a name that ssh.sh knows."""
    address = node_address(variables)
    if address and host in (address, variables['inventory_hostname']):
        if port == str(evaluate(task._loader, variables, variables.get('ansible_ssh_port') or variables.get('ansible_port'))):
            return address
    return node_endpoints.get((host.lower(), port)) or (host if leads_to_node(host, port) else None)


def read_banner(node: str, timeout_seconds: int) -> str | None:
    """A port forward accepts connections while the guest is down, and only ssh can reach the node of a remote lab."""
    command = [SSH, '-v', '-o', 'BatchMode=yes', '-o', f'ConnectTimeout={timeout_seconds}', '--', node, 'exit']
    try:
        log = subprocess.run(command, input=b'', capture_output=True, timeout=timeout_seconds + LOGIN_SECONDS).stderr
    except subprocess.TimeoutExpired as error:
        log = error.stderr or b''
    found = re.search(r'remote software version (.*\S)', log.decode('utf-8', 'replace'))
    return 'SSH-2.0-' + found[1] if found else None
