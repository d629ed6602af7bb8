"""Reads host_vars and group_vars, also from the overrides where the project lacks the whole directory."""
from __future__ import annotations

import functools
import os

from ansible.errors import AnsibleError
from ansible.inventory.group import Group
from ansible.inventory.host import Host
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.vars.host_group_vars import VarsModule as VarsFiles

from paddock_overrides import record_use
from paddock_run import Variables, lab, project_path


def subdirectory(entity: Host | Group) -> str:
    return 'host_vars' if isinstance(entity, Host) else 'group_vars'


@functools.lru_cache(maxsize=None)
def read_vars_files(loader: DataLoader, path: str, entity: Host | Group) -> Variables:
    try:
        if not os.path.isdir(os.path.join(path, subdirectory(entity))):
            return read_added_directory(loader, path, entity)
        return dict(VarsFiles().get_vars(loader, path, [entity]))
    except AnsibleError:
        # A host outside the limit may have a vault that the run cannot open.
        return {}


@functools.lru_cache(maxsize=None)
def read_added_directory(loader: DataLoader, path: str, entity: Host | Group) -> Variables:
    """Ansible looks for the directory without its loader, and so never sees one that only the overrides have."""
    found = find_overrides(loader, path, entity)
    if not found or os.path.exists(os.path.join(path, subdirectory(entity))):
        return {}
    for file in found:
        record_use(file)
    return dict(VarsFiles().get_vars(loader, os.path.dirname(mirrored_directory(path, entity)), [entity]))


@functools.lru_cache(maxsize=None)
def find_overrides(loader: DataLoader, path: str, entity: Host | Group) -> list[str]:
    """The vars files of a host or group in the overrides, for the inventory or playbook in the directory `path`."""
    if not lab['overrides'] or os.path.isabs(project_path(path)) or os.path.isabs(entity.name):
        return []
    return list(map(os.fsdecode, loader.find_vars_files(mirrored_directory(path, entity), entity.name)))


def mirrored_directory(path: str, entity: Host | Group) -> str:
    """Without overrides, this is the directory that the manual suggests."""
    overrides = lab['overrides'] or os.path.join(lab['project'], 'lab')
    return os.path.normpath(os.path.join(overrides, project_path(path), subdirectory(entity)))
