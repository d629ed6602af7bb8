"""Matches a task with the names in vm_ansible, and reports it by its name and place."""
from __future__ import annotations

import difflib
import re
from dataclasses import dataclass
from typing import Iterator, Literal

from ansible.playbook.play import Play
from ansible.playbook.task import Task

from paddock_run import Variables, lab, mask, project_path, report, warn
from paddock_templates import evaluate, has_lookup


@dataclass
class Skip(BaseException):
    """Ends a task that must not run. Ansible would report an ordinary exception as a failure."""
    reason: Literal['local', 'fetch', 'download', 'server', 'no_node', 'skip', 'play']
    detail: str | None = None
    # The entry of vm_internet that would allow a download.
    destination: str | None = None


def find_entry(entries: list[str], task: Task, variables: Variables) -> str | None:
    names = list(names_of(task, variables)) if entries else []
    for entry in entries:
        if any(matches(entry, name) for name in names) or entry == place_of(task):
            return entry
    return None


def matches(entry: str, name: str) -> bool:
    return re.fullmatch('.*'.join(map(re.escape, normalize(entry).split('*'))), normalize(name)) is not None


def normalize(name: str) -> str:
    return re.sub(' ?: ?', ':', ' '.join(name.lower().split()))


def written_name(task: Task) -> str:
    """Since version 2.19, a worker gets the evaluated name, which can differ for each host."""
    name = (task.get_ds() or {}).get('name') or task.name or task.action
    # str() would drop the tag that lets Ansible evaluate the text.
    return name if isinstance(name, str) else str(name)


def names_of(task: Task, variables: Variables) -> Iterator[str]:
    """A task also has the names of its role, and of the blocks and includes around it."""
    part, name = task, written_name(task)
    while part is not None:
        roles = [part._role.get_name(), part._role.get_name(include_role_fqcn=False).split('/')[-1]] if part._role else []
        yield from roles
        evaluated = None if has_lookup(name) else evaluate(task._loader, variables, name)
        for spelling in [str(each) for each in (name, evaluated) if each]:
            yield spelling
            yield from (f'{role} : {spelling}' for role in roles)
        part = part._parent
        name = getattr(part, 'name', '')


def with_role(task: Task, name: str) -> str:
    return f'{task._role.get_name()} : {name}' if task._role else str(name)


def dynamic_includes(task: Task) -> list[Task]:
    """The include tasks that have loaded the task, from the inside out."""
    includes, part = [], task._parent
    while part is not None:
        if isinstance(part, Task) and not getattr(part, 'statically_loaded', True):
            includes.append(part)
        part = part._parent
    return includes


def narrowest_entry(task: Task, variables: Variables) -> str:
    """The manifest is an inventory, so an entry must not look like a template."""
    if not task.name:
        return place_of(task) or str(task.action)
    name = re.sub(r'\{%.*%\}|\{\{.*?\}\}', '*', written_name(task), flags=re.DOTALL)
    if not re.search(r'\w', name):
        name = str(evaluate(task._loader, variables, task.name) or task.name)
    return f'{task._role.get_name()} : {name}' if task._role else name


def locate(part: Task | Play) -> tuple[str | None, int | None]:
    path, _, line = part.get_path().rpartition(':')
    return (project_path(path), int(line)) if path.startswith('/') and line.isdigit() else (None, None)


def place_of(part: Task | Play) -> str | None:
    file, line = locate(part)
    return file and f'{file}:{line}'


def play_entry(play: Play) -> str:
    """Ansible calls a play without a name by its hosts, which other plays have too."""
    return str(play.get_name()) if (play.get_ds() or {}).get('name') else place_of(play) or ''


def warn_about_misspellings(names: set[str]) -> None:
    """Takes the names in this run. An entry that resembles none of them may belong to another playbook."""
    for entry in lab['skip']:
        if not any(matches(entry, name) for name in names):
            for name in difflib.get_close_matches(entry, names, n=1, cutoff=0.8):
                warn(f'vm_ansible.skip has "{entry}", which matched nothing. Did you mean "{name}"?')


def report_skipped(task: Task, host: str, variables: Variables, skip: Skip) -> None:
    file, line = locate(task)
    allow = narrowest_entry(task, variables) if skip.reason in ('local', 'fetch') else skip.destination
    report('skipped', task=mask(written_name(task)), role=task._role and task._role.get_name(), file=file, line=line,
           host=host, reason=skip.reason, detail=skip.detail and mask(skip.detail), allow=allow and mask(allow))


def report_skipped_play(play: Play, host: str, can_be_listed: bool) -> None:
    file, line = locate(play)
    report('skipped', task=mask(play.get_name()), role=None, file=file, line=line,
           host=host, reason='play', detail=None, allow=can_be_listed and mask(play_entry(play)) or None)


def report_local(task: Task) -> None:
    file, line = locate(task)
    report('local', task=mask(written_name(task)), file=file, line=line)
