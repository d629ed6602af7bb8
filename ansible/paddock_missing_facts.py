"""Names the override that would supply the fact or variable which a failed task lacked. Ansible names no host."""
from __future__ import annotations

import json
import multiprocessing
import os
import re
from pathlib import Path

from ansible.inventory.host import Host
from ansible.inventory.manager import InventoryManager
from ansible.playbook.task import Task
from ansible.utils.vars import merge_hash
from ansible.vars.manager import VariableManager

from paddock_facts import fact_name, supplied_facts
from paddock_hosts import records
from paddock_run import WORK, Variables, append, lab, project_path, warn
from paddock_vars_files import find_overrides, mirrored_directory

MISSING_ATTRIBUTE = re.compile(r"has no attribute '([\w.-]+)'")
INTERFACE_NAME = re.compile(r'(eth|en[opsx]|em|wl|ib|bond|br|vmbr|virbr|vlan|wg|tun|tap|docker|tailscale|private)[\w.-]*\d\w*|lo')
CONNECTION_VARIABLE = re.compile(r'host|port|user|password|connection|become.*|ssh_.*|.*_interpreter')
MAC = '02:00:00:00:00:01'
IPV4 = {'address': '198.51.100.10', 'netmask': '255.255.255.0', 'network': '198.51.100.0', 'prefix': '24'}
IPV6 = {'address': '2001:db8::10', 'prefix': '64', 'scope': 'global'}
# Any other name is taken for an interface, because only those facts have names that the server chooses.
EXAMPLES: Variables = {
    'default_ipv4': dict(IPV4, interface='eth0', gateway='198.51.100.1', macaddress=MAC),
    'default_ipv6': dict(IPV6, interface='eth0', gateway='2001:db8::1', macaddress=MAC),
    'all_ipv4_addresses': [IPV4['address']], 'all_ipv6_addresses': [IPV6['address']], 'interfaces': ['lo', 'eth0'],
    'hostname': 'server', 'nodename': 'server', 'fqdn': 'server.example.com', 'domain': 'example.com',
    'system': 'Linux', 'os_family': 'Debian', 'distribution': 'Debian', 'distribution_release': 'bookworm',
    'distribution_version': '12.0', 'distribution_major_version': '12', 'architecture': 'x86_64', 'machine': 'x86_64',
    'kernel': '6.1.0', 'machine_id': 'a' * 32, 'memtotal_mb': 4096, 'processor_vcpus': 2, 'processor_cores': 2,
    'processor_count': 1, 'mounts': [], 'ansible_local': {},
    **{f'ssh_host_key_{kind}_public': 'AAAA' for kind in ('rsa', 'ecdsa', 'ed25519')},
}
INTERFACE: Variables = {'ipv4': IPV4, 'ipv6': [IPV6], 'macaddress': MAC}


def record_reader(host: Host) -> None:
    """Called for each use of hostvars[host]. A worker tells the main process that its task has read this host."""
    task = getattr(multiprocessing.current_process(), '_task', None)
    if task:
        append(hosts_file(task), host.name + '\n')


def hosts_file(task: Task) -> str:
    return f'read-by-{task._uuid}'


def explain_missing_fact(inventory: InventoryManager, manager: VariableManager, task: Task, message: str) -> None:
    """A template stops at its first error, so the last host that it has read is the likely cause."""
    missing, read = MISSING_ATTRIBUTE.search(message), Path(WORK, hosts_file(task))
    if not missing or not read.exists():
        return
    for name in dict.fromkeys(reversed(read.read_text('utf-8').splitlines())):
        host = inventory.hosts.get(name)
        if host is None:
            continue
        example = example_for(records[host].facts, missing[1])
        if example:
            return advise_on_fact(inventory, host, example)
        if 'HostVarsVars' in message and missing[1] not in manager.get_vars(host=host, include_hostvars=False):
            return advise_on_variable(inventory, host, missing[1])


def example_for(facts: Variables, attribute: str) -> Variables:
    """Empty unless the attribute looks like a fact, or a part of one, that is missing from `facts`."""
    name = fact_name(attribute)
    has_prefix = name != attribute and not CONNECTION_VARIABLE.fullmatch(name)
    if has_prefix or name in EXAMPLES or INTERFACE_NAME.fullmatch(name):
        return {} if name in facts else {name: EXAMPLES.get(name, INTERFACE)}
    for name, value in facts.items():
        shape = EXAMPLES.get(name, INTERFACE)
        if isinstance(value, dict) and isinstance(shape, dict) and attribute in shape and attribute not in value:
            return {name: {attribute: shape[attribute]}}
    return {}


def advise_on_fact(inventory: InventoryManager, host: Host, example: Variables) -> None:
    file, name = file_for(inventory, host), next(iter(example))
    present = supplied_facts(inventory._loader, file) if os.path.exists(file) else {}
    lines = f'  {name}: {json.dumps(merge_hash(present, example)[name], default=str)}'
    if name in present:
        action = f'replace {name} in {project_path(file)} with this line'
    elif present:
        action = f'add this line below ansible_facts in {project_path(file)}'
    else:
        action, lines = f'add these lines to {project_path(file)}', f'ansible_facts:\n{lines}'
    advise(f'{host.name} has no node, so it lacks the fact {name}', action, lines)


def advise_on_variable(inventory: InventoryManager, host: Host, name: str) -> None:
    """Ansible reads a host's single file or its directory, but never both."""
    path = vars_path(host)
    stem = os.path.join(path, 'host_vars', host.name)
    own = [os.fsdecode(file) for file in inventory._loader.find_vars_files(os.path.dirname(stem), host.name)]
    file, action = file_for(inventory, host), 'add this line to'
    if own and not inventory._loader.is_directory(stem):
        file = os.path.join(mirrored_directory(path, host), os.path.basename(own[0]))
        action = action if os.path.exists(file) else f'copy {project_path(own[0])} and add this line to the copy,'
    problem = f'{host.name} has no node, so no task has set its variable {name}'
    advise(problem, f'{action} {project_path(file)}', f'{name}: example')


def advise(problem: str, action: str, lines: str) -> None:
    if not lab['overrides']:
        action = f'add "overrides: lab/" to vm_ansible in the manifest, and {action}'
    warn(f'{problem}. To supply it, {action}. The values are examples; use those of the server where they matter:\n{lines}')


def vars_path(host: Host) -> str:
    paths = records[host].vars_paths
    return next((each for each in paths if each == host.vars.get('inventory_dir')), paths[0])


def file_for(inventory: InventoryManager, host: Host) -> str:
    """A new override must not replace a file of the project, which may have other variables."""
    loader, paths = inventory._loader, records[host].vars_paths
    existing = [file for path in paths for file in find_overrides(loader, path, host)]
    supplying = [file for file in existing if supplied_facts(loader, file)]
    if existing:
        return (supplying or existing)[-1]
    path = vars_path(host)
    has_files = loader.find_vars_files(os.path.join(path, 'host_vars'), host.name)
    return os.path.join(mirrored_directory(path, host), host.name + ('/facts.yml' if has_files else '.yml'))
