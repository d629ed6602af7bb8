all:
  vars: { vm_image: local-mini, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: grows }
    10.10.10.12: { nodename: shrinks, vm_cpu: 4 }
    10.10.10.13: { nodename: replaced, vm_disks: [{ path: /data }, { path: /pg, persistent: true }] }
    10.10.10.14: { nodename: removed }
    10.10.10.15: { nodename: skipped }
    10.10.10.16: { nodename: renamed-only-by-alias }
