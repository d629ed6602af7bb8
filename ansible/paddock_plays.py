"""Applies the names in vm_ansible to plays. A play for this computer runs if local_tasks lists it, or a part of it."""
from __future__ import annotations

from typing import Any, Iterator, Literal

from ansible.executor.playbook_executor import PlaybookExecutor
from ansible.playbook.block import Block
from ansible.playbook.play import Play
from ansible.playbook.task import Task

from paddock_hosts import is_this_computer
from paddock_names import find_entry, matches, play_entry
from paddock_patches import Original
from paddock_run import lab

# How much of the current play is listed. None unless its only host is this computer, and the lab runs listed plays.
listed: Literal['all', 'part', 'nothing'] | None = None
# The entry of skip that names the current play. An entry that also names one of its roles or tasks means only those.
skipped_by: str | None = None


def begin_play(original: Original, executor: PlaybookExecutor, play: Play) -> Any:
    """Ansible selects the hosts of the play in this function."""
    global listed, skipped_by
    named = [entry for entry in lab['skip'] if matches(entry, play_entry(play))]
    skipped_by = next((entry for entry in named if not lists_part([entry], play)), None)
    listed, entries = None, lab['listedTasks']
    if lab['runsListedPlays']:
        hosts = executor._inventory.get_hosts(play.hosts, ignore_limits=True, ignore_restrictions=True)
        if hosts and all(map(is_this_computer, hosts)):
            if any(matches(entry, play_entry(play)) for entry in entries):
                listed = 'all'
            else:
                listed = 'part' if lists_part(entries, play) else 'nothing'
    return original(executor, play)


def lists_part(entries: list[str], play: Play) -> bool:
    return any(is_listed(entries, task) for task in tasks_of(play.compile()))


def is_listed(entries: list[str], task: Task) -> bool:
    """The tasks of an included role are still unknown."""
    role = getattr(task, '_role_name', None)
    return bool(not task.implicit and find_entry(entries, task, {}) or role and any(matches(entry, role) for entry in entries))


def tasks_of(parts: list[Block | Task], sections: tuple[str, ...] = ('block', 'rescue', 'always')) -> Iterator[Task]:
    for part in parts:
        if isinstance(part, Block):
            yield from tasks_of([each for section in sections for each in getattr(part, section)], sections)
        else:
            yield part
