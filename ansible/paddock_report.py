"""Reports what Ansible did. It takes the events of callback plugins at their source, which no setting can disable."""
from __future__ import annotations

import json
import os
import re
from typing import Any

from ansible import context
from ansible.executor import task_result
from ansible.executor.stats import AggregateStats
from ansible.executor.task_queue_manager import TaskQueueManager
from ansible.inventory.host import Host
from ansible.inventory.manager import InventoryManager
from ansible.playbook.play import Play
from ansible.playbook.task import Task
from ansible.utils.display import Display

import paddock_plays as plays
from paddock_handlers import Handlers
from paddock_hosts import is_this_computer, node_address
from paddock_missing_facts import explain_missing_fact
from paddock_names import names_of, report_skipped_play, warn_about_misspellings
from paddock_patches import Original
from paddock_resume import report_resume
from paddock_run import Variables, is_main_process, lab, mask, report, warn

# Paddock hides secrets in a message, and then shortens it further.
MAX_MESSAGE_LENGTH = 100_000
COLOR = re.compile(r'\x1b\[[\d;]*m')

# The secrets of a step whose output goes to the terminal. None for any other run.
terminal_secrets: list[str] | None = None


class Callback:
    def __init__(self) -> None:
        self.has_unknown_pattern = self.has_skipped_play = self.has_reached_node = False
        self.gathers_for_peers = False
        self.failures: dict[str, dict[str, str]] = {}
        self.failed_tasks: dict[str, Task] = {}
        self.item_failures: dict[tuple[str, str], str] = {}
        self.handlers = Handlers()
        self.played: list[Play] = []
        self.names: set[str] = set()

    def v2_playbook_on_play_start(self, queue: TaskQueueManager, play: Play) -> None:
        self.handlers.begin_play(queue, play)
        self.gathers_for_peers = 'paddock_gathers_for_peers' in play.vars
        if self.gathers_for_peers:
            # --start-at-task would skip this play.
            queue._start_at_done = True
            return
        self.names.add(play.get_name())
        hosts = queue._inventory.get_hosts(play.hosts, ignore_restrictions=True)
        self.played += [play] if hosts else []
        self.has_skipped_play |= not hosts
        self.has_reached_node |= any(node_address(host.vars) for host in hosts)
        for host in queue._inventory.get_hosts(play.hosts, ignore_limits=True, ignore_restrictions=True):
            if not is_this_computer(host) or host in hosts:
                continue
            if lab['reportsSkippedPlays']:
                report_skipped_play(play, host.name, can_be_listed=plays.listed == 'nothing')
            elif not lab['step']:
                warn(f'skipped the plays for {host}, which is this computer. '
                     f'With --limit all,{host} they run here, with your files and logins, so read them first')

    def v2_playbook_on_task_start(self, queue: TaskQueueManager, task: Task, is_conditional: bool = False) -> None:
        if lab['skip']:
            self.names.update([task.get_name(), str(task.name), *names_of(task, {})])

    v2_playbook_on_handler_task_start = v2_playbook_on_task_start

    def v2_playbook_on_vars_prompt(self, queue: TaskQueueManager, name: str, *_: Any) -> None:
        if not os.isatty(0):
            warn('skipped the prompt for %s, because Ansible has no terminal' % name)

    def v2_playbook_on_notify(self, queue: TaskQueueManager, handler: Task, host: Host) -> None:
        self.handlers.expect(host, handler)

    def v2_runner_on_start(self, queue: TaskQueueManager, host: Host, task: Task) -> None:
        self.handlers.expect(host, task)

    def v2_runner_on_skipped(self, queue: TaskQueueManager, result: Any) -> None:
        host, task, _ = unpack(result)
        self.handlers.finish(host, task, 'dropped')

    def v2_runner_on_ok(self, queue: TaskQueueManager, result: Any) -> None:
        host, task, values = unpack(result)
        self.handlers.finish(host, task, 'ran')
        self.handlers.read_notifications(host, result)
        is_prompt = 'user_input' in values and not {'seconds', 'minutes'}.intersection(task.args)
        if is_prompt and task.action.split('.')[-1] == 'pause' and not os.isatty(0):
            warn('skipped the prompt of the task "%s", because Ansible has no terminal' % task.get_name())

    def v2_runner_item_on_failed(self, queue: TaskQueueManager, result: Any) -> None:
        """In version 2.22, the result of the whole loop does not mark its failed items."""
        host, task, values = unpack(result)
        self.item_failures.setdefault((host.name, task._uuid), describe(values))

    def v2_runner_on_failed(self, queue: TaskQueueManager, result: Any, ignore_errors: bool = False) -> None:
        host, task, values = unpack(result)
        message = self.item_failures.pop((host.name, task._uuid), None) or describe(values)
        if ignore_errors:
            self.handlers.finish(host, task, 'ran')
        else:
            self.handlers.fail(host, task)
            self.failed_tasks[host.name] = task
            self.failures[host.name] = {'task': mask(task.get_name()), 'message': mask(message)[:MAX_MESSAGE_LENGTH]}
            explain_missing_fact(queue._inventory, queue._variable_manager, task, message)

    v2_runner_on_unreachable = v2_runner_on_failed

    def v2_playbook_on_stats(self, queue: TaskQueueManager, stats: AggregateStats) -> None:
        """Follows each playbook, with the totals so far."""
        self.handlers.end_play(queue)
        if self.gathers_for_peers:
            queue._start_at_done = False
            return
        warn_about_misspellings(self.names)
        failed = []
        for name in sorted(stats.processed):
            host = dict(stats.summarize(name), name=name)
            host['failed'] = host.pop('failures')
            if (host['failed'] or host['unreachable']) and name in self.failures:
                host['failure'] = self.failures[name]
                failed.append(self.failed_tasks[name])
            known = queue._inventory.hosts.get(name)
            report('host', host=host, address=node_address(known.vars) if known else None)
        is_playbook = 'start_at_task' in context.CLIARGS
        report('end', reachedNode=self.has_reached_node and bool(stats.processed),
               matchedNoHost=self.has_unknown_pattern and self.has_skipped_play and not self.played,
               appliedPlaybook=is_playbook and not context.CLIARGS.get('check'),
               isWholeRun=not context.CLIARGS.get('start_at_task') and any(play.handlers for play in self.played))
        if failed and is_playbook:
            report_resume(self.played, failed, [failure['message'] for failure in self.failures.values()])


def unpack(result: Any) -> tuple[Host, Task, Variables]:
    """The copy obeys no_log. The kind of result changed in versions 2.19 and 2.21."""
    if hasattr(result, 'utr'):
        copy = task_result.CallbackTaskResult(host=result.host, task=result.task, utr=result.utr)
    elif hasattr(result, 'as_callback_task_result'):
        copy = result.as_callback_task_result()
    else:
        copy = result.clean_copy()
        return copy._host, copy._task, copy._result
    return copy.host, copy.task, copy.result


def describe(values: Variables) -> str:
    texts = [str(values[key]).strip() for key in ('censored', 'msg', 'stderr') if values.get(key)]
    return ': '.join(text for text in texts if text and not text.startswith('Shared connection to'))


callback = Callback()


def send_callback(original: Original, queue: TaskQueueManager, name: str, *args: Any, **options: Any) -> None:
    original(queue, name, *args, **options)
    try:
        if hasattr(callback, name):
            getattr(callback, name)(queue, *args, **options)
    except Exception as error:
        # As with any callback, the playbook continues.
        warn('the report is incomplete, because %s failed: %r' % (name, error))


def enumerate_matches(original: Original, inventory: InventoryManager, pattern: str) -> list[Host]:
    hosts: list[Host] = original(inventory, pattern)
    callback.has_unknown_pattern |= not hosts and not inventory._match_list(inventory.groups, pattern)
    return hosts


def read_secrets() -> None:
    global terminal_secrets
    terminal_secrets = json.loads(os.environ.pop('PADDOCK_SECRETS', 'null'))


def display(original: Original, screen: Display, msg: str, *args: Any, **options: Any) -> None:
    """On a terminal, the output of a step does not pass through Paddock, which would hide its secrets and log it."""
    if terminal_secrets is not None:
        for secret in terminal_secrets:
            msg = msg.replace(secret, '***')
        # Workers pass their messages to the main process.
        if is_main_process() and not options.get('log_only'):
            report('output', text=COLOR.sub('', mask(msg)))
    original(screen, msg, *args, **options)
