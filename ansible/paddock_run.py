"""What the parts of the plugin share: the description of the lab, and the report for Paddock."""
from __future__ import annotations

import json
import os
from typing import Any, Dict, TypedDict, cast

from ansible import constants, context
from ansible.utils import display

WORK = os.path.dirname(os.path.dirname(__file__))

Variables = Dict[str, Any]


class Node(TypedDict):
    key: str
    names: list[str]
    variables: Variables


class Step(TypedDict):
    limit: str


class Lab(TypedDict):
    """The contents of lab.yml, which src/core/provision/playbook-lab.ts describes."""
    nodes: list[Node]
    skipped: list[str]
    manifest: str
    inventories: list[str]
    step: Step | None
    confinesPlays: bool


lab = cast(Lab, {})
warnings: set[str] = set()


def set_argument(name: str, value: object) -> None:
    context.CLIARGS._store[name] = value


def append(name: str, text: str) -> None:
    with open(os.path.join(WORK, name), 'ab') as file:
        file.write(text.encode('utf-8', 'replace'))


def mask(text: str) -> str:
    """Hides what Ansible hides on the screen. Since version 2.22, that includes the values of vaults."""
    return str(getattr(display, 'mask_secrets', str)(text))


def report(kind: str, **fields: object) -> None:
    """src/core/provision/playbook-report.ts reads these lines."""
    append('report', 'paddock-report: %s\n' % json.dumps(dict(fields, kind=kind), ensure_ascii=False))


def warn(text: str) -> None:
    if text not in warnings:
        warnings.add(text)
        report('warning', text=mask(text))
        display.Display().display('paddock: ' + text, color=constants.COLOR_WARN, stderr=True)
