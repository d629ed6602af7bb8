"""Makes the project's vault password optional in a lab with overrides, and explains a vault that still cannot be opened."""
from __future__ import annotations

import os
from typing import Any

from ansible import constants, context
from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader
from ansible.parsing.vault import PromptVaultSecret, get_file_vault_secret, is_encrypted_file

from paddock_overrides import stand_in
from paddock_patches import Original
from paddock_run import lab, project_path
from paddock_settings import reload_setting, restore_variable

# The configured sources that gave no password.
failed_sources: list[str] = []


def load_passwords(loader: DataLoader) -> None:
    """Ansible would stop at a missing password before it loads any plugin, so run-ansible.sh has given it a placeholder."""
    placeholder = os.path.realpath(os.environ['ANSIBLE_VAULT_PASSWORD_FILE'])
    for name in ('VAULT_PASSWORD_FILE', 'VAULT_IDENTITY_LIST', 'ASK_VAULT_PASS'):
        restore_variable(name)
        reload_setting('DEFAULT_' + name)
    # Other parts of Ansible share this list.
    secrets = loader._vault.secrets
    secrets[:] = [each for each in secrets if os.path.realpath(getattr(each[1], 'filename', '/')) != placeholder]
    sources = [each.split('@', 1) if '@' in each else ['', each] for each in constants.DEFAULT_VAULT_IDENTITY_LIST]
    if constants.DEFAULT_VAULT_PASSWORD_FILE:
        sources.append(['', constants.DEFAULT_VAULT_PASSWORD_FILE])
    if constants.DEFAULT_ASK_VAULT_PASS and not context.CLIARGS['ask_vault_pass']:
        sources.append(['', 'prompt'])
    for label, source in sources:
        identity = label or constants.DEFAULT_VAULT_IDENTITY
        try:
            secrets.append((identity, load_password(loader, identity, source)))
        except AnsibleError:
            failed_sources.append(source)


def load_password(loader: DataLoader, identity: str, source: str) -> object:
    if source != 'prompt':
        path = stand_in(loader, os.path.abspath(os.path.expanduser(os.path.expandvars(source))))
        secret = get_file_vault_secret(filename=path, vault_id=identity, loader=loader)
    elif os.isatty(0):
        secret = PromptVaultSecret(prompt_formats=['Vault password (%(vault_id)s), or Enter for none: '], vault_id=identity)
    else:
        raise AnsibleError('there is no terminal')
    secret.load()
    return secret


def explain_vault(original: Original, loader: DataLoader, file_name: str) -> Any:
    """Ansible's own message does not name the file."""
    try:
        return original(loader, file_name)
    except AnsibleError as error:
        if not file_name or not is_vault(loader.path_dwim(file_name)):
            raise
        name = project_path(loader.path_dwim(file_name))
        text = f'{str(error).rstrip(".")}.\npaddock: cannot decrypt {name}'
        if failed_sources:
            text += ', and got no password from ' + ', '.join(failed_sources)
        if not os.path.isabs(name):
            copy = os.path.join(project_path(lab['overrides']) if lab['overrides'] else 'lab', name)
            text += f'. To run without its password, write stand-in values to {copy}'
            text += '' if lab['overrides'] else ', and add "overrides: lab" to vm_ansible in the manifest'
        raise type(error)(text) from None


def is_vault(path: str) -> bool:
    try:
        with open(path, 'rb') as file:
            return bool(is_encrypted_file(file))
    except OSError:
        return False
