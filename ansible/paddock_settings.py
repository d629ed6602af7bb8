"""Restores the settings that run-ansible.sh has replaced, and replaces those that would lead out of the lab."""
from __future__ import annotations

import json
import os
from typing import Any

from ansible import constants, context
from ansible.plugins.loader import inventory_loader
from ansible.release import __version__ as ansible_version

from paddock_run import WORK, set_argument, warn

# docs/reference/ansible.md lists the tested versions.
NEWEST_TESTED_VERSION = (2, 22)


def check_version() -> None:
    if tuple(map(int, ansible_version.split('.')[:2])) > NEWEST_TESTED_VERSION:
        warn('ansible-core %s is newer than %d.%d, the last version with which the protection was tested. Update Paddock'
             % (ansible_version, *NEWEST_TESTED_VERSION))


def adjust_settings() -> None:
    for name in ('INVENTORY_PLUGINS', 'INVENTORY_ENABLED'):
        restore_variable(name)
    inventory_loader.config = reload_setting('DEFAULT_INVENTORY_PLUGIN_PATH')
    inventory_loader._paths = None
    reload_setting('INVENTORY_ENABLED')

    facts = os.environ.pop('PADDOCK_FACTS')
    if constants.CACHE_PLUGIN not in ('memory', 'ansible.builtin.memory', 'ansible.legacy.memory'):
        for suffix, value in (('', 'jsonfile'), ('_CONNECTION', facts), ('_PREFIX', '')):
            os.environ['ANSIBLE_CACHE_PLUGIN' + suffix] = value
            reload_setting('CACHE_PLUGIN' + suffix)

    # A busy or emulated guest can need more than Ansible's 10 seconds for a login or for sudo.
    timeout, origin = constants.config.get_config_value_and_origin('DEFAULT_TIMEOUT')
    if origin == 'default' and context.CLIARGS.get('timeout') in (None, timeout):
        os.environ['ANSIBLE_TIMEOUT'] = '60'
        set_argument('timeout', reload_setting('DEFAULT_TIMEOUT'))


def restore_variable(name: str) -> None:
    os.environ['ANSIBLE_' + name] = os.environ.pop('PADDOCK_' + name)
    if not os.environ['ANSIBLE_' + name]:
        del os.environ['ANSIBLE_' + name]


def reload_setting(name: str) -> Any:
    setattr(constants, name, constants.config.get_config_value(name, variables=vars(constants)))
    return getattr(constants, name)


def write_pins() -> str:
    """The last extra variables outrank all others."""
    pins = {'ansible_%s_executable' % name: os.path.join(WORK, 'transport', name) for name in ('ssh', 'scp', 'sftp')}
    # Old versions of reset_connection evaluate no templates, so the only template is within one word.
    pins['ansible_ssh_args'] = ("-o HostKeyAlias=paddock-route={{paddock_route|default('')}} "
                                '-o ControlMaster=auto -o ControlPersist=60s')
    path = os.path.join(WORK, 'pins.json')
    with open(path, 'w') as file:
        json.dump(pins, file)
    return path
