"""Lets Ansible read the files of vm_ansible.overrides in place of the project's, also where the project lacks a file."""
from __future__ import annotations

import atexit
import os
import re
import shutil
import tempfile
from pathlib import Path
from typing import Any

from ansible import constants
from ansible.errors import AnsibleFileNotFound
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.action import ActionBase

from paddock_passwords import mirror
from paddock_patches import Original, patch
from paddock_run import WORK, append, is_within, lab, project_path, report, warn

# By the path in the project: the name of the file below the directory of overrides.
files: dict[str, str] = {}
# By a directory of the project: the entries that the overrides have there.
directories: dict[str, set[str]] = {}


def index_overrides(overrides: str) -> None:
    for directory, subdirectories, names in os.walk(overrides, followlinks=True):
        subdirectories[:] = [name for name in subdirectories if name != '.git' and not is_loop(directory, name)]
        for name in names:
            add(os.path.relpath(os.path.join(directory, name), overrides))
    append('used-overrides', '')
    atexit.register(warn_about_unused, overrides)


def is_loop(directory: str, name: str) -> bool:
    return is_within(os.path.realpath(directory), os.path.realpath(os.path.join(directory, name)))


def add(name: str) -> None:
    written = Path(lab['project'], name)
    for path in (written, Path(os.path.realpath(lab['project']), name), Path(os.path.realpath(written))):
        files[str(path)] = name
        # A new directory group_vars/all would hide the project's group_vars/all.yml.
        while not path.exists() and (path.parent.exists() or not has_vars_file(path.parent)):
            directories.setdefault(str(path.parent), set()).add(path.name)
            path = path.parent


def has_vars_file(path: Path) -> bool:
    return any(os.path.isfile(f'{path}{extension}') for extension in constants.YAML_FILENAME_EXTENSIONS)


def warn_about_unused(overrides: str) -> None:
    """A misplaced override would otherwise leave the real file in use, without a sign."""
    used = Path(WORK, 'used-overrides').read_text('utf-8').split('\n')
    for name in sorted(set(files.values()).difference(used)):
        shown = project_path(os.path.join(overrides, name))
        if name == 'ansible.cfg':
            warn(f'{shown} has no effect. To use other settings, set ANSIBLE_CONFIG')
        elif not os.path.exists(os.path.join(lab['project'], name)) and not os.path.basename(name).startswith(('.', 'README')):
            warn(f'{shown} was not used, and the project has no file {name}')


def stand_in(loader: DataLoader, path: Any) -> Any:
    """Returns the path itself if it has no override."""
    if not lab['overrides'] or not path or not isinstance(path, (str, bytes)):
        return path
    absolute = loader.path_dwim(path)
    name = files.get(absolute) or files.get(os.path.realpath(absolute))
    if name is None:
        return path
    override = os.path.join(lab['overrides'], name)
    record_use(override)
    return override


def record_use(override: str) -> None:
    name = os.path.relpath(override, lab['overrides'])
    append('used-overrides', name + '\n')
    report('override', file=name)


def stand_in_directory(loader: DataLoader, path: str) -> str:
    """Ansible walks some directories itself. If the overrides add files to such a directory, it gets a merged copy."""
    absolute = loader.path_dwim(path)
    members = [each for each in files if each.startswith(absolute + '/')]
    if all(map(os.path.exists, members)) or is_within(lab['project'], absolute):
        return path
    merged = Path(tempfile.mkdtemp(dir=WORK, prefix='merged-') + absolute)
    if os.path.isdir(absolute):
        shutil.copytree(absolute, merged, copy_function=lambda source, target: shutil.copy(stand_in(loader, source), target))
    for member in members:
        copy = merged / os.path.relpath(member, absolute)
        if not copy.exists():
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(stand_in(loader, member), copy)
    return str(merged)


def original_path(path: str) -> str:
    """The file of the project for which an override or a merged copy stands. Any other path is unchanged."""
    if lab['overrides'] and is_within(path, lab['overrides']):
        return os.path.join(lab['project'], os.path.relpath(path, lab['overrides']))
    return re.sub(f'^{re.escape(WORK)}/merged-[^/]+', '', path)


def init_action(original: Original, action: ActionBase, *args: Any, **options: Any) -> None:
    """include_vars locates its `dir` without the loader."""
    def locate(set_root_dir: Original) -> None:
        set_root_dir()
        role = action._task._role
        path = os.path.join(role._role_path if role else '', action.source_dir)
        merged = stand_in_directory(action._loader, path)
        if merged != path:
            action.source_dir = merged

    original(action, *args, **options)
    if directories and hasattr(action, '_set_root_dir'):
        patch(action, '_set_root_dir', locate)


def read_file(original: Original, loader: DataLoader, file_name: str) -> Any:
    return original(loader, stand_in(loader, file_name))


def get_real_file(original: Original, loader: DataLoader, file_path: str, decrypt: bool = True) -> Any:
    return original(loader, stand_in(loader, file_path), decrypt)


def path_exists(original: Original, loader: DataLoader, path: str) -> bool:
    return bool(original(loader, path) or (directories and (loader.is_file(path) or loader.is_directory(path))))


def is_file(original: Original, loader: DataLoader, path: str) -> bool:
    return bool(original(loader, path) or (directories and loader.path_dwim(path) in files))


def is_directory(original: Original, loader: DataLoader, path: str) -> bool:
    absolute = directories and loader.path_dwim(path)
    return bool(original(loader, path) or (absolute and absolute in directories and not os.path.exists(absolute)))


def list_directory(original: Original, loader: DataLoader, path: str) -> Any:
    absolute = loader.path_dwim(path)
    if absolute not in directories:
        return original(loader, path)
    return sorted(directories[absolute].union(original(loader, path) if os.path.isdir(absolute) else ()))


def find_file(original: Original, loader: DataLoader, paths: list[str], dirname: str, source: str,
              *args: Any, **options: Any) -> Any:
    """Also finds the files that a password lookup has created in the lab."""
    try:
        found = original(loader, paths, dirname, source, *args, **options)
    except AnsibleFileNotFound as error:
        store = lab['passwords']
        for path in map(loader.path_dwim, filter(None, error.paths or [source])):
            for candidate in (stand_in(loader, path), mirror(store['directory'], path) if store else path):
                if os.path.isfile(candidate):
                    return candidate
            if path in directories:
                return stand_in_directory(loader, path)
        raise
    # The script module opens its file itself. A template keeps its path, beside the templates that it includes.
    return stand_in_directory(loader, stand_in(loader, found)) if files and dirname == 'files' else found
