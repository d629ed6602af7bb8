"""Evaluates the project's values before a task does."""
from __future__ import annotations

import re
from typing import Any

from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar

from paddock_run import Variables


def is_literal(value: object) -> bool:
    return isinstance(value, str) and '{' not in value


def has_lookup(value: object) -> bool:
    """A lookup can run a program or ask a real service."""
    return isinstance(value, str) and re.search(r'\b(lookup|query|q)\s*\(', value) is not None


def evaluate(loader: DataLoader, variables: Variables, value: object) -> Any:
    """None for a template that only the task can evaluate, as in a loop."""
    if value is None or is_literal(value):
        return value
    try:
        return Templar(loader=loader, variables=variables).template(value)
    except AnsibleError:
        return None
