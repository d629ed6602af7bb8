#!/bin/sh
# Ansible needs the path of an inventory script, and does not search PATH.
exec paddock-inventory "$@"
