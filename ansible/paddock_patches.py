"""Replaces the functions for which Ansible has no hook. paddock_install.py lists them."""
from __future__ import annotations

import functools
from typing import Any, Callable

from ansible.errors import AnsibleError
from ansible.release import __version__ as ansible_version

# A replacement gets the function that it replaces as its first argument.
Original = Callable[..., Any]


def patch(owner: object, name: str, replacement: Callable[..., Any]) -> None:
    original = getattr(owner, name, None)
    if not callable(original):
        owner_name = getattr(owner, '__name__', type(owner).__name__)
        raise AnsibleError(f'paddock: cannot protect this run, because ansible-core {ansible_version} lacks {owner_name}.{name}. '
                           'Update Paddock, or use another version of Ansible')
    bound = functools.partial(replacement, original)
    setattr(owner, name, functools.wraps(original)(lambda *args, **options: bound(*args, **options)))


def on_instance(name: str, replacement: Callable[..., Any]) -> Callable[..., None]:
    """A replacement for __init__ that patches each object, because a subclass or Mitogen can override the method of a class."""
    def init(original_init: Original, instance: object, *args: Any, **options: Any) -> None:
        original_init(instance, *args, **options)
        patch(instance, name, lambda original, *rest, **named: replacement(original, instance, *rest, **named))
    return init
