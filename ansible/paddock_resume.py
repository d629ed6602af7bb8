"""Reports the task at which --start-at-task can resume a failed run."""
from __future__ import annotations

from fnmatch import fnmatch

from ansible.executor import play_iterator
from ansible.playbook.play import Play

from paddock_names import written_name
from paddock_plays import tasks_of
from paddock_run import mask, report


def report_resume(plays: list[Play], failed_ids: set[str]) -> None:
    """Ansible starts at the first matching name, and sees no handler, rescue task or task of a dynamic include."""
    # The first releases of 2.20 skip that task and the next one, and exit with 0. Their fix added this state.
    if hasattr(Play, 'validate_argspec') and not hasattr(play_iterator.IteratingStates, 'VALIDATE'):
        return
    blocks = [block for play in plays for block in play.compile()]
    if not failed_ids <= {task._uuid for task in tasks_of(blocks, ('block',))}:
        return
    earlier: list[str] = []
    for task in tasks_of(blocks):
        name = f'{task._role.get_name()} : {written_name(task)}' if task._role else written_name(task)
        if task._uuid in failed_ids:
            if name.isprintable() and mask(name) == name and not any(each == name or fnmatch(each, name) for each in earlier):
                report('resume', task=name)
            return
        # Later plays would lack their hosts.
        if task.action.split('.')[-1] in ('add_host', 'group_by'):
            return
        earlier += [name, str(task.name)]
