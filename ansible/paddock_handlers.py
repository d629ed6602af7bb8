"""Follows handlers from their notification to their result. Each change is reported at once, because a run can be killed."""
from __future__ import annotations

from typing import Any, Iterator, Literal

from ansible import context
from ansible.executor.task_queue_manager import TaskQueueManager
from ansible.inventory.host import Host
from ansible.playbook.handler import Handler
from ansible.playbook.play import Play
from ansible.playbook.task import Task

from paddock_hosts import node_address
from paddock_names import dynamic_includes, with_role, written_name
from paddock_plays import tasks_of
from paddock_run import mask, report

# A handler is dropped if the playbook itself leaves it out, as with `when` or end_host.
State = Literal['pending', 'ran', 'dropped']


class Handlers:
    def __init__(self) -> None:
        # None in check mode, which loses nothing.
        self.play: Play | None = None
        self.pending: set[tuple[Host, str]] = set()
        # With force_handlers, the other tasks of a handler's included file can run after one has failed.
        self.failed: set[tuple[Host, str]] = set()

    def begin_play(self, queue: TaskQueueManager, play: Play) -> None:
        self.end_play(queue)
        self.play = None if context.CLIARGS.get('check') or play.check_mode is True else play

    def end_play(self, queue: TaskQueueManager) -> None:
        """Ansible also counts a host as failed if any_errors_fatal or max_fail_percentage has stopped it."""
        for host, name in list(self.pending):
            if host.name not in queue._failed_hosts and host.name not in queue._unreachable_hosts:
                self.change(host, name, 'dropped')
        self.pending.clear()
        self.failed.clear()

    def expect(self, host: Host, task: Task) -> None:
        # A meta task has no result.
        if self.play and isinstance(task, Handler) and task.action.split('.')[-1] != 'meta':
            self.change(host, name_of(task), 'pending')

    def read_notifications(self, host: Host, result: Any) -> None:
        """Since version 2.15, Ansible announces a notification only when it flushes handlers, which a failure prevents."""
        for notification in notifications_of(result):
            for handler in find_handlers(self.play, notification) if self.play else ():
                self.expect(host, handler)

    def finish(self, host: Host, task: Task, state: State) -> None:
        if not isinstance(task, Handler):
            return
        name = name_of(task)
        for each, pending in self.pending - self.failed:
            if pending == name and (each == host or task.run_once is True):
                self.change(each, name, state)

    def fail(self, host: Host, task: Task) -> None:
        if isinstance(task, Handler) and dynamic_includes(task):
            self.failed.add((host, name_of(task)))

    def change(self, host: Host, name: str, state: State) -> None:
        if state != 'pending':
            self.pending.remove((host, name))
        elif (host, name) in self.pending:
            return
        else:
            self.pending.add((host, name))
        report('handler', host=host.name, address=node_address(host.vars), handler=mask(name), state=state)


def notifications_of(result: Any) -> list[str]:
    """The copy for callbacks lacks them. The kind of result changed in versions 2.19 and 2.21."""
    if hasattr(result, 'utr'):
        items = result.utr.loop_results or [result.utr]
        return [name for item in items for name in item.notify or ()] if result.utr.changed else []
    values = result._return_data if hasattr(result, '_return_data') else result._result
    items = [item for item in [values, *as_list(values.get('results'))] if isinstance(item, dict)]
    return [name for item in items for name in item.get('_ansible_notify') or ()] if result.is_changed() else []


def find_handlers(play: Play, notification: str) -> Iterator[Handler]:
    """Ansible has just evaluated the names. Of several handlers with one name, it takes the last."""
    handlers = [handler for block in reversed(play.handlers) for handler in tasks_of([block], ('block',))]
    for handler in handlers:
        if handler.name and notification in (handler.name, handler.get_name(), handler.get_name(include_role_fqcn=False)):
            yield handler
            break
    seen = set()
    for handler in handlers:
        if notification in as_list(getattr(handler, 'listen', None)) and not (handler.name and handler.name in seen):
            seen.add(handler.name)
            yield handler


def name_of(task: Task) -> str:
    """The name as written, because its variables may be secret. An included task counts as the handler that includes it."""
    handler = [task, *(each for each in dynamic_includes(task) if isinstance(each, Handler))][-1]
    name, written = written_name(handler), handler.get_ds() or {}
    if not written.get('name') and written.get('listen'):
        name = '%s (listen: %s)' % (name, ', '.join(map(str, as_list(written['listen']))))
    return with_role(handler, name)


def as_list(value: object) -> list[Any]:
    return value if isinstance(value, list) else [value]
