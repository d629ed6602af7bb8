"""Applies vm_internet to the downloads of unlisted local tasks, and keeps them away from the inventory's servers."""
from __future__ import annotations

import copy
import ipaddress
import os
import re
import subprocess
import sys
from urllib.parse import unquote, urljoin, urlsplit

from ansible.playbook.task import Task
from ansible.plugins.action import ActionBase

from paddock_hosts import node_address
from paddock_names import Skip
from paddock_run import WORK, DownloadRule, Variables, lab
from paddock_templates import evaluate, has_lookup

PORTS = {'http': 80, 'https': 443}
MAX_REDIRECTS = 10
# The guests' address of this computer's loopback interface.
GATEWAY = '10.0.2.4'
# The arguments that can change a server's answer.
REQUEST_ARGUMENTS = ('ca_path', 'ciphers', 'client_cert', 'client_key', 'force_basic_auth', 'headers', 'http_agent', 'method',
                     'password', 'timeout', 'url_password', 'url_username', 'use_gssapi', 'use_netrc', 'use_proxy', 'user',
                     'validate_certs')
RESOLVE = 'import socket, sys; print(*(each[4][0] for each in socket.getaddrinfo(sys.argv[1], None)))'


def check_downloads(action: ActionBase, variables: Variables, urls: list[str]) -> Variables | None:
    """A module follows redirects unseen, so this function follows them first. Returns a failed result if it cannot."""
    urls = [url for url in urls if not url.startswith('file:///')]
    arguments = action._task.args
    address = node_address(variables)
    indexes = [node['downloads'] for node in lab['nodes'] if address in (None, node_address(node['variables']))]
    policies = [lab['downloadRules'][index] for index in set(indexes) if index is not None]
    rules = [rule for policy in policies if isinstance(policy, list) for rule in policy]
    is_open = True in policies
    # A request whose answer is not kept is a call to a webhook. Without a list, any request for no file may be one.
    if urls and not arguments.get('dest') and (is_open or not action._task.register):
        raise Skip('local')
    for url in urls:
        for redirects in range(MAX_REDIRECTS + 1):
            check_url(url, None if is_open else rules)
            if str(arguments.get('follow_redirects', 'safe')).lower() in ('none', 'no', 'false'):
                break
            answer = request(action, variables, url, is_redirect=redirects > 0)
            status = int(answer.get('status', -1))
            if status < 0:
                return dict(answer, failed=True)
            if status // 100 != 3 or not answer.get('location'):
                break
            url = urljoin(url, answer['location'])
        else:
            return {'failed': True, 'msg': f'paddock: the download has more than {MAX_REDIRECTS} redirects'}
    return None


def check_url(url: str, rules: list[DownloadRule] | None) -> None:
    """Without rules, every host but a server is allowed."""
    parts = urlsplit(url)
    if parts.scheme not in PORTS or not parts.hostname:
        raise Skip('local')
    host, port = unquote(parts.hostname).lower().rstrip('.'), parts.port or PORTS[parts.scheme]
    host = '127.0.0.1' if host == 'localhost' else host
    servers = read_servers()
    if host in servers:
        raise Skip('server', host)
    if rules is not None and not any(matches(rule, host, port) for rule in rules):
        if ':' in host or host == GATEWAY:
            # No entry of vm_internet can allow these.
            raise Skip('local')
        name = GATEWAY if host == '127.0.0.1' else host
        raise Skip('download', host, name if port in PORTS.values() and not name[-1].isdigit() else f'{name}:{port}')
    # On macOS, a forked worker crashes if it uses the resolver.
    resolved = subprocess.run([sys.executable, '-IS', '-c', RESOLVE, host], capture_output=True, text=True, timeout=120)
    if servers.intersection(resolved.stdout.split()):
        raise Skip('server', host)


def read_servers() -> set[str]:
    with open(os.path.join(WORK, 'inventory-names'), encoding='utf-8') as file:
        return {name.rstrip('.') for name in file.read().lower().split()}


def find_server(task: Task, variables: Variables) -> str | None:
    """The server of the inventory that a task names as its destination."""
    for name in ('host', 'login_host', 'url'):
        value = None if has_lookup(task.args.get(name)) else evaluate(task._loader, variables, task.args.get(name))
        host = re.sub(r'^\w+://(?:[^/]*@)?([^/:?]*).*', r'\1', str(value or '').lower())
        if host in read_servers():
            return host
    return None


def matches(rule: DownloadRule, host: str, port: int) -> bool:
    if rule['ports'] is not None and port not in rule['ports']:
        return False
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return 'name' in rule and re.fullmatch(rule['name'], host) is not None
    if address.is_loopback or address.is_unspecified:
        return rule.get('network') == f'{host}/32'
    return 'network' in rule and address in ipaddress.ip_network(rule['network'])


def request(action: ActionBase, variables: Variables, url: str, is_redirect: bool) -> Variables:
    """The uri module has the task's proxy and certificates, and does not read the body of a file."""
    task = action._task
    arguments = {name: task.args[name] for name in REQUEST_ARGUMENTS if task.args.get(name) is not None}
    if task.args.get('username'):
        arguments['url_username'] = task.args['username']
    hidden = str(task.args.get('unredirected_headers') or '').lower() if is_redirect else ''
    if isinstance(arguments.get('headers'), dict):
        arguments['headers'] = {name: value for name, value in arguments['headers'].items() if name.lower() not in hidden}
    if 'authorization' in hidden:
        arguments['force_basic_auth'] = False
    # A failed result also has the status and the location, but no body, which might not be valid text.
    arguments.update(url=url, follow_redirects='none')
    probe = copy.copy(task)
    probe.action, probe.args, probe.check_mode = 'ansible.builtin.uri', arguments, False
    handler = action._shared_loader_obj.action_loader.get(
        probe.action, task=probe, connection=action._connection, play_context=action._play_context, loader=action._loader,
        templar=action._templar, shared_loader_obj=action._shared_loader_obj)
    return dict(handler.run(task_vars=variables))
