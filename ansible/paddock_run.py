"""What the parts of the plugin share: the description of the lab, and the report for Paddock."""
import functools
import json
import os

from ansible import constants, context
from ansible.utils.display import Display

WORK = os.path.dirname(os.path.dirname(__file__))
# The contents of lab.yml, which src/core/provision/playbook-lab.ts describes.
lab = {}
warnings = set()


def wrap(owner, name):
    """Replaces a function for which Ansible has no hook. The replacement gets the original as its first argument."""
    original = getattr(owner, name)

    def install(replacement):
        setattr(owner, name, functools.wraps(original)(lambda *args, **options: replacement(original, *args, **options)))
    return install


def set_argument(name, value):
    context.CLIARGS._store[name] = value


def node_address(variables):
    route = variables.get('paddock_route')
    return None if route == 'none' else route


def is_this_computer(host):
    return getattr(host, 'paddock_is_controller', host.name in constants.LOCALHOST)


def append(name, text):
    with open(os.path.join(WORK, name), 'ab') as file:
        file.write(text.encode('utf-8', 'replace'))


def report(kind, **fields):
    """src/core/provision/playbook-report.ts reads these lines."""
    append('report', u'paddock-report: %s\n' % json.dumps(dict(fields, kind=kind), ensure_ascii=False))


def warn(text):
    if text not in warnings:
        warnings.add(text)
        report('warning', text=text)
        Display().display('paddock: ' + text, color=constants.COLOR_WARN, stderr=True)
