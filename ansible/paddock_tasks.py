"""Skips the tasks that vm_ansible does not let run.

A task is checked twice for each loop item. The first check precedes its condition and its arguments, which may need
the result of a skipped task or a real secret. The second has the real connection and the final arguments, and decides.
"""
from __future__ import annotations

import copy
from dataclasses import dataclass
from typing import Any, Literal

from ansible.errors import AnsibleError
from ansible.executor.task_executor import TaskExecutor
from ansible.inventory.host import Host
from ansible.playbook.play_context import PlayContext
from ansible.playbook.task import Task
from ansible.plugins.action import ActionBase
from ansible.template import Templar

import paddock_plays as plays
from paddock_connections import SSH_LIBRARIES, leads_to_node, pushes_to_node
from paddock_downloads import check_downloads, find_server
from paddock_hosts import is_local, node_address
from paddock_modules import HARMLESS, WITHOUT_CONNECTION, builtin_name, is_harmless, may_be_harmless, written_paths
from paddock_names import Skip, find_entry, report_local, report_skipped
from paddock_overrides import stand_in
from paddock_patches import Original
from paddock_run import Variables, lab
from paddock_templates import evaluate
from paddock_undo import record_new_files, watch
from paddock_wait import wait_for_node

# "other" is a connection such as Docker or WinRM, which Paddock cannot lead to a node.
Place = Literal['node', 'no_node', 'local', 'other']


@dataclass
class Attempt:
    # As written. Ansible replaces the templates in its own object.
    task: Task
    # None until the first check.
    variables: Variables | None = None
    is_in_action: bool = False
    # Each retry and each poll of an async task is another action.
    is_counted: bool = False


# A worker process runs one task.
attempt: Attempt | None = None


def execute(original: Original, executor: TaskExecutor, *args: Any, **options: Any) -> Any:
    """A false condition gives Ansible's own result for a skipped task, which ends until and notifies no handler."""
    global attempt
    attempt = Attempt(copy.copy(executor._task))
    if find_skip_entry(executor._task, {}) is not None:
        # The delegation may be the reason for the entry, and Ansible would evaluate it before the first check.
        executor._task.delegate_to = None
    try:
        return original(executor, *args, **options)
    except Skip as skip:
        variables = attempt.variables or {}
        # An entry in local_tasks would let a check of a node pass against its real server, so none is suggested.
        server = find_server(attempt.task, variables) if skip.reason == 'local' else None
        report_skipped(attempt.task, executor._host.name, variables, Skip('server', server) if server else skip)
        executor._task.when = [False]
        return original(executor, *args, **options)


def execute_meta(original: Original, strategy: object, task: Task, play_context: PlayContext, iterator: object,
                 target_host: Host) -> Any:
    """A meta task, such as end_play, does not reach a worker."""
    entry = find_skip_entry(task, {})
    if entry is not None and not task.implicit:
        report_skipped(task, target_host.name, {}, Skip('skip', entry))
        task = copy.copy(task)
        task.args, task.when = {'_raw_params': 'noop'}, []
    return original(strategy, task, play_context, iterator, target_host)


def check_early(original: Original, play_context: PlayContext, task: Task, variables: Variables, templar: Templar) -> PlayContext:
    """Ansible calls this function between the delegation and the condition."""
    if attempt and attempt.variables is None:
        attempt.variables = variables
        skip = foresee_skip(task, variables)
        if skip and may_apply(task, variables, templar):
            raise skip
    return original(play_context, task, variables, templar)


def find_skip_entry(task: Task, variables: Variables) -> str | None:
    return plays.skipped_by or find_entry(lab['skip'], task, variables)


def foresee_skip(task: Task, variables: Variables) -> Skip | None:
    entry = find_skip_entry(task, variables)
    if entry is not None:
        return Skip('skip', entry)
    if not lab['checksConnections'] or '{' in task.action:
        return None
    target = target_variables(task, variables)
    connection = evaluate(task._loader, target, target.get('ansible_connection') or task.connection)
    if not target or connection is None:
        return None
    place = find_place(str(connection), task, target)
    skip = find_objection(place, task, target)
    if skip is None or skip.reason == 'no_node':
        return skip
    return None if is_allowed(variables) or (place == 'local' and may_be_harmless(task, variables)) else skip


def may_apply(task: Task, variables: Variables, templar: Templar) -> bool:
    """A task whose own condition is false is no gap in the rehearsal."""
    try:
        if hasattr(task, '_resolve_conditional'):
            return bool(task._resolve_conditional(task.when, variables))
        return bool(task.evaluate_conditional(templar, variables))
    except AnsibleError:
        return True


def run_action(original: Original, action: ActionBase, *args: Any, **options: Any) -> Any:
    """An action can use others, as template uses copy. The decision for the first covers them."""
    if attempt is None or attempt.is_in_action:
        return original(*args, **options)
    attempt.is_in_action = True
    try:
        return check_action(action, options.get('task_vars') or attempt.variables or {}) or original(*args, **options)
    finally:
        attempt.is_in_action = False
        record_new_files()


def check_action(action: ActionBase, variables: Variables) -> Variables | None:
    """Raises Skip, returns a result in place of the action's, or returns None to let the action run."""
    task = action._task
    target = target_variables(task, variables)
    place = find_place(str(action._connection.transport), task, target)
    skip = find_objection(place, task, target)
    if skip is None:
        return None
    if skip.reason == 'no_node':
        raise skip
    module = builtin_name(task) if place == 'local' and not task.async_val else ''
    if module == 'slurp':
        task.args = {name: stand_in(action._loader, value) for name, value in task.args.items()}
    waited = wait_for_node(task, variables) if module == 'wait_for' and not lab['onControlNode'] else None
    if waited is not None:
        return waited
    if not is_allowed(variables) and is_harmless(module, action):
        drop_become(action)
        failure = check_downloads(action, variables, HARMLESS[module].urls(task.args))
        watch(written_paths(module, action), writes_contents=module != 'file')
        return failure
    run_unconfined(variables, skip)
    return None


def check_synchronize(original: Original, action: ActionBase, module_name: str | None = None,
                      module_args: Variables | None = None, *args: Any, **options: Any) -> Any:
    """synchronize chooses its own connection, and runs rsync on this computer also to write to a node."""
    if is_synchronize(action._task) and is_local(action._connection.transport):
        arguments, variables = module_args or {}, options.get('task_vars') or {}
        if not pushes_to_node(arguments):
            run_unconfined(variables, Skip('fetch' if arguments.get('mode') == 'pull' else 'local'))
        elif not is_allowed(variables):
            drop_become(action)
    return original(module_name, module_args, *args, **options)


def target_variables(task: Task, variables: Variables) -> Variables:
    """Adds the name of the target, because inventory_hostname stays that of the play's host."""
    delegate = evaluate(task._loader, variables, task.delegate_to)
    if not task.delegate_to or delegate == '':
        return dict(variables, paddock_target=variables.get('inventory_hostname'))
    delegated = variables.get('ansible_delegated_vars', {}).get(str(delegate))
    return dict(delegated, paddock_target=delegate) if delegated else {}


def find_place(connection: str, task: Task, target: Variables) -> Place:
    if is_local(connection):
        return 'local'
    if connection.split('.')[-1] not in ('ssh', 'smart', 'mitogen_ssh', 'paramiko_ssh') + SSH_LIBRARIES:
        return 'other'
    # Without local_tasks, ssh.sh refuses a host that has no node.
    if node_address(target) or not lab['checksConnections']:
        return 'node'
    if 'paddock_route' in target:
        return 'no_node'
    host, port = (evaluate(task._loader, target, target.get(f'ansible_ssh_{key}') or target.get(f'ansible_{key}'))
                  for key in ('host', 'port'))
    return 'node' if leads_to_node(str(host or target.get('paddock_target')), str(port or 22)) else 'no_node'


def find_objection(place: Place, task: Task, target: Variables) -> Skip | None:
    if place == 'node':
        return Skip('fetch') if task.action.split('.')[-1] in ('fetch', 'mitogen_fetch') else None
    if builtin_name(task) in WITHOUT_CONNECTION or (place == 'local' and is_synchronize(task)):
        return None
    return Skip('no_node', str(target.get('paddock_target'))) if place == 'no_node' else Skip('local')


def is_synchronize(task: Task) -> bool:
    return task.action in [prefix + 'synchronize' for prefix in ('', 'ansible.posix.', 'ansible.builtin.', 'ansible.legacy.')]


def is_allowed(variables: Variables) -> bool:
    if not lab['skipsLocalTasks'] or plays.listed == 'all':
        return True
    return attempt is not None and find_entry(lab['listedTasks'], attempt.task, variables) is not None


def run_unconfined(variables: Variables, otherwise: Skip) -> None:
    if not is_allowed(variables):
        raise otherwise
    if attempt and not attempt.is_counted and not lab['onControlNode']:
        attempt.is_counted = True
        report_local(attempt.task)


def drop_become(action: ActionBase) -> None:
    """Mitogen reads the play context instead of the plugin."""
    action._connection.set_become_plugin(None)
    action._play_context.become = action._connection._play_context.become = False
