"""The built-in modules that run on this computer without an entry in local_tasks.

docs/reference/ansible.md lists them.
"""
from __future__ import annotations

import os
import re
import tempfile
from typing import Any, Callable, NamedTuple
from urllib.parse import urlsplit

from ansible import release
from ansible.errors import AnsibleError
from ansible.playbook.task import Task
from ansible.plugins.action import ActionBase
from ansible.plugins.loader import action_loader, module_loader

from paddock_run import Variables
from paddock_templates import evaluate, has_lookup
from paddock_temporary import archive_paths, is_disposable, is_temporary

# These do the same wherever they are delegated.
WITHOUT_CONNECTION = ('add_host', 'assert', 'debug', 'fail', 'group_by', 'include', 'include_role', 'include_tasks',
                      'include_vars', 'pause', 'set_fact', 'set_stats', 'validate_argument_spec')

# A path in an option such as --transform or --directory could lead anywhere.
HARMLESS_TAR_OPTION = re.compile(r'--strip(-components)?(=\d+)?|\d+|--no-same-(owner|permissions)|--wildcards|--no-anchored|-j')


class Rule(NamedTuple):
    # The arguments that name a path which the module writes.
    targets: tuple[str, ...] = ()
    # The paths that it writes for such an argument.
    paths: Callable[[str, ActionBase], list[str]] = lambda target, action: [target]
    # The arguments with which it runs a program or sends data.
    refused: tuple[str, ...] = ()
    accepts: Callable[[Variables], bool] = lambda arguments: True
    urls: Callable[[Variables], list[str]] = lambda arguments: []


def file_paths(target: str, action: ActionBase) -> list[str]:
    """The attributes of a link apply to its source."""
    source = action._task.args.get('src')
    return [target, os.path.join(os.path.dirname(target), os.path.expanduser(str(source)))] if source else [target]


def copy_paths(target: str, action: ActionBase) -> list[str]:
    arguments = action._task.args
    source = str(arguments.get('src') or urlsplit(str(arguments.get('url', ''))).path)
    return [os.path.join(target, os.path.basename(source)) if os.path.isdir(target) else target]


def unarchive_paths(target: str, action: ActionBase) -> list[str]:
    """If the entries are unknown, the module may write anything in the directory."""
    arguments = action._task.args
    try:
        source = action._loader.get_real_file(action._find_needle('files', str(arguments.get('src'))))
    except AnsibleError:
        return [target]
    entries = archive_paths(source, target)
    return entries if entries and not arguments.get('extra_opts') else entries + [target]


def has_harmless_tar_options(arguments: Variables) -> bool:
    options = arguments.get('extra_opts') or []
    return all(HARMLESS_TAR_OPTION.fullmatch(str(each)) for each in (options.split(',') if isinstance(options, str) else options))


def makes_temporary_file(arguments: Variables) -> bool:
    name = '%snew%s' % (arguments.get('prefix', 'ansible.'), arguments.get('suffix', ''))
    return is_disposable(os.path.join(str(arguments.get('path') or tempfile.gettempdir()), name))


def only_reads(arguments: Variables) -> bool:
    return str(arguments.get('method', 'GET')).upper() in ('GET', 'HEAD')


def urls_in(*names: str) -> Callable[[Variables], list[str]]:
    """A checksum has the form ALGORITHM:URL."""
    def find(arguments: Variables) -> list[str]:
        values = [re.sub(r'^\w+:(?=\w+://)', '', str(arguments.get(name, '')).strip()) for name in names]
        return [value for value in values if '://' in value]
    return find


READS = Rule()
GATHERS = Rule(refused=('fact_path',))
COPIES = Rule(('dest',), copy_paths, refused=('validate',))
EDITS = Rule(('path', 'dest', 'destfile', 'name'), refused=('validate',))

HARMLESS = {
    'find': READS,
    'getent': READS,
    'ping': READS,
    'slurp': READS,
    'stat': READS,
    'gather_facts': GATHERS,
    'setup': GATHERS,
    'wait_for': Rule(refused=('port',)),
    'copy': COPIES,
    'template': COPIES,
    'blockinfile': EDITS,
    'lineinfile': EDITS,
    'replace': EDITS,
    'file': Rule(('path', 'dest', 'name'), file_paths),
    'tempfile': Rule(accepts=makes_temporary_file),
    'unarchive': Rule(('dest',), unarchive_paths, accepts=has_harmless_tar_options, urls=urls_in('src')),
    'get_url': Rule(('dest', 'tmp_dest'), copy_paths, urls=urls_in('url', 'checksum')),
    'uri': Rule(('dest',), copy_paths, refused=('body', 'src', 'unix_socket'), accepts=only_reads, urls=urls_in('url')),
}


def builtin_name(task: Task) -> str:
    """Empty for any other module. A project or a collection can have its own module with a built-in name."""
    package = os.path.dirname(os.path.realpath(release.__file__)) + os.sep
    for loader in (action_loader, module_loader):
        path = loader.find_plugin(task.action, collection_list=task.collections)
        if path and not os.path.realpath(path).startswith(package):
            return ''
    return re.sub(r'^ansible\.(builtin|legacy)\.', '', task.action)


def is_harmless(module: str, action: ActionBase) -> bool:
    """paddock_downloads.py checks the URLs."""
    rule, arguments = HARMLESS.get(module), action._task.args
    if rule is None or any(map(arguments.get, rule.refused)) or not rule.accepts(arguments):
        return False
    return all(map(is_disposable, written_paths(module, action)))


def written_paths(module: str, action: ActionBase) -> list[str]:
    rule, arguments = HARMLESS[module], action._task.args
    targets = [str(arguments[name]) for name in rule.targets if arguments.get(name)]
    return [path for target in targets for path in rule.paths(target, action)]


def may_be_harmless(task: Task, variables: Variables) -> bool:
    """Evaluates only the arguments that most often rule a task out."""
    rule = HARMLESS.get(builtin_name(task))
    if rule is None:
        return False
    known: dict[str, Any] = {}
    for name in rule.targets + ('method',):
        value = None if has_lookup(task.args.get(name)) else evaluate(task._loader, variables, task.args.get(name))
        if value and value != variables.get('omit'):
            known[name] = value
    return only_reads(known) and all(is_temporary(str(known[name])) for name in rule.targets if name in known)
