"""Reports the task at which --start-at-task can resume a failed run, or the reason why it cannot."""
from __future__ import annotations

from fnmatch import fnmatch

from ansible import context
from ansible.executor import play_iterator
from ansible.playbook.handler import Handler
from ansible.playbook.play import Play
from ansible.playbook.task import Task

from paddock_names import dynamic_includes, with_role, written_name
from paddock_plays import tasks_of
from paddock_run import mask, report


def report_resume(plays: list[Play], failed: list[Task], messages: list[str]) -> None:
    """Ansible starts at the first matching name, and sees no handler, rescue task or task of a dynamic include."""
    if context.CLIARGS['start_at_task'] and any(' is undefined' in message for message in messages):
        return report('no_resume', reason='undefined_after_resume')
    blocks = [block for play in plays for block in play.compile()]
    tasks = list(tasks_of(blocks))
    visible = {task._uuid for task in tasks_of(blocks, ('block',))}
    for task in failed:
        if task._uuid not in visible:
            return report('no_resume', reason=why_invisible(task, tasks))
    failed_ids = {task._uuid for task in failed}
    first = next(index for index, task in enumerate(tasks) if task._uuid in failed_ids)
    name = full_name(tasks[first])
    reason = find_obstacle(name, tasks[:first])
    if reason:
        report('no_resume', reason=reason)
    else:
        report('resume', task=name)


def why_invisible(task: Task, tasks: list[Task]) -> str:
    if isinstance(task, Handler):
        return 'handler'
    if dynamic_includes(task):
        return 'dynamic_include'
    return 'rescue' if any(each._uuid == task._uuid for each in tasks) else 'implicit_task'


def find_obstacle(name: str, earlier: list[Task]) -> str | None:
    # Later plays would lack their hosts.
    if any(task.action.split('.')[-1] in ('add_host', 'group_by') for task in earlier):
        return 'changed_inventory'
    if any(each == name or fnmatch(each, name) for task in earlier for each in (full_name(task), str(task.name))):
        return 'repeated_name'
    if not name.isprintable() or mask(name) != name:
        return 'unprintable_name'
    # The first releases of 2.20 skip that task and the next one, and exit with 0. Their fix added this state.
    if hasattr(Play, 'validate_argspec') and not hasattr(play_iterator.IteratingStates, 'VALIDATE'):
        return 'ansible_bug'
    return None


def full_name(task: Task) -> str:
    return with_role(task, written_name(task))
