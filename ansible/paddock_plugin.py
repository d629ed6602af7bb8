"""Loads the protection into Ansible. Until it is in place, this is the only inventory plugin, and it reads nothing."""
from __future__ import annotations

import os
import sys

from ansible.inventory.data import InventoryData
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.inventory import BaseInventoryPlugin


class InventoryModule(BaseInventoryPlugin):
    NAME = 'paddock_plugin'

    def verify_file(self, path: str) -> bool:
        return True

    def parse(self, inventory: InventoryData, loader: DataLoader, path: str, cache: bool = True) -> None:
        # Ansible loads this file by its path, so Python does not know the directory.
        sys.path.append(os.path.dirname(__file__))
        from paddock_install import install
        install(loader)
