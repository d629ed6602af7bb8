# A comment, and an opaque variable, change nothing.
all:
  vars: { vm_image: local-mini, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [], pg_version: 17 }
  hosts:
    10.10.10.9: { nodename: added-above }
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: grows, vm_cpu: 3, vm_mem: 1536MiB, vm_disk: 16GiB }
    10.10.10.12: { nodename: shrinks, vm_cpu: 1 }
    10.10.10.13: { nodename: replaced, vm_image: local-debian, vm_disks: [{ path: /pg, persistent: true }] }
    10.10.10.15: { nodename: skipped, vm_skip: true }
    10.10.10.16: { nodename: renamed-only-by-alias, vm_alias: [db], vm_protect: true }
