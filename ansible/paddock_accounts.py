"""Chooses the account with which a task logs in to a node."""
from __future__ import annotations

from ansible.inventory.host import Host
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.task import Task

from paddock_run import Variables, warn
from paddock_servers import project_users
from paddock_templates import evaluate


def choose_account(loader: DataLoader, variables: Variables, keyword: str | None) -> None:
    """A task that asks for root gets it with vm_root_login, and otherwise a warning. Other tasks get the login user."""
    def is_root(user: object) -> bool:
        return bool(user) and evaluate(loader, variables, user) == 'root'

    if 'paddock_login_user' in variables:
        wanted = variables.get('ansible_ssh_user') or variables.get('ansible_user') or keyword
        variables.setdefault('ansible_user', variables['paddock_login_user'])
        user = evaluate(loader, variables, wanted or '')
        if user is None:
            variables['ansible_ssh_user'] = wanted
        elif 'ansible_ssh_user' not in variables:
            user = 'root' if user == 'root' else variables['paddock_login_user']
            variables.update(ansible_user=user, ansible_ssh_user=user)
    elif not variables.get('paddock_root_login'):
        if any(map(is_root, (keyword, variables.get('ansible_user'), variables.get('ansible_ssh_user')))):
            warn('the playbook asks to log in as root, which Paddock sets up only on request. '
                 'Set vm_root_login: true in the manifest, and run paddock up')


def replace_project_user(loader: DataLoader, host: Host, variables: Variables) -> None:
    """A node lacks the accounts of the real server. A play can still choose an account that it has created."""
    user = variables.get('ansible_ssh_user')
    login_user = host.vars.get('paddock_login_user') or host.vars.get('ansible_user')
    if not login_user or user not in project_users.get(host.name, ()):
        return
    if not (variables.get('paddock_root_login') and evaluate(loader, variables, user) == 'root'):
        variables.update(ansible_user=login_user, ansible_ssh_user=login_user)


def warn_about_account(loader: DataLoader, task: Task, variables: Variables, keyword: str | None) -> None:
    if keyword and not task.delegate_to:
        wanted, user = [evaluate(loader, variables, each or '') for each in (keyword, variables.get('ansible_ssh_user'))]
        if wanted and user and wanted not in ('root', user):
            warn('ignored remote_user: %s, and logged in as %s. For another account, set ansible_ssh_user' % (wanted, user))
