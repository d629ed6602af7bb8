all:
  vars: { vm_image: local-mini, vm_disks: [{ path: /data, size: 1GiB }] }
  hosts:
    10.10.10.10: { nodename: nic }
    10.10.10.11: { nodename: disk, vm_protect: true }
    10.10.10.12: { nodename: opened, vm_internet: false }
