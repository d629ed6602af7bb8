"""Loads the protection into Ansible. Until it is in place, this is the only inventory plugin, and it reads nothing."""
import json
import os
import sys

from ansible import constants, context
from ansible.plugins.inventory import BaseInventoryPlugin
from ansible.plugins.loader import inventory_loader
from ansible.vars.manager import VariableManager

sys.path.append(os.path.dirname(__file__))

import paddock_connections
import paddock_history
from paddock_inventory import read_inventory
from paddock_report import watch_inventory
from paddock_run import WORK, lab, set_argument, wrap
from paddock_variables import check_extra_variables


class InventoryModule(BaseInventoryPlugin):
    NAME = 'paddock_plugin'

    def verify_file(self, path):
        return True

    def parse(self, inventory, loader, path, cache=True):
        pass


@wrap(VariableManager, '__init__')
def start(original, manager, loader=None, inventory=None, *args, **options):
    """Ansible creates this object between the inventory and the first play."""
    VariableManager.__init__ = original
    lab.update(loader.load_from_file(os.path.join(WORK, 'lab.yml')))
    adjust_settings()
    set_argument('extra_vars', context.CLIARGS['extra_vars'][1:] + ('@' + write_pins(),))
    read_inventory(inventory, context.CLIARGS['inventory'][1:])
    watch_inventory(inventory)
    os.environ['PATH'] = os.path.join(WORK, 'commands') + ':' + os.environ['PATH']
    original(manager, loader, inventory, *args, **options)
    check_extra_variables(manager._extra_vars)


def adjust_settings():
    for name in ('INVENTORY_PLUGINS', 'INVENTORY_ENABLED'):
        os.environ['ANSIBLE_' + name] = os.environ.pop('PADDOCK_' + name)
        if not os.environ['ANSIBLE_' + name]:
            del os.environ['ANSIBLE_' + name]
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


def reload_setting(name):
    setattr(constants, name, constants.config.get_config_value(name, variables=vars(constants)))
    return getattr(constants, name)


def write_pins():
    """The last extra variables outrank all others."""
    pins = {'ansible_%s_executable' % name: os.path.join(WORK, 'transport', name) for name in ('ssh', 'scp', 'sftp')}
    # Old versions of reset_connection evaluate no templates, so the only template is within one word.
    pins['ansible_ssh_args'] = ("-o HostKeyAlias=paddock-route={{paddock_route|default('')}} "
                                '-o ControlMaster=auto -o ControlPersist=60s')
    path = os.path.join(WORK, 'pins.json')
    with open(path, 'w') as file:
        json.dump(pins, file)
    return path
