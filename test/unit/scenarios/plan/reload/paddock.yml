all:
  vars: { vm_image: local-mini, vm_disks: [{ path: /data, size: 1GiB }] }
  hosts:
    10.10.10.10: { nodename: nic, vm_nics: [dmz], vm_cpu: 3 }
    10.10.10.11: { nodename: disk, vm_protect: true, vm_disks: [{ path: /data, size: 1GiB }, { path: /pg, size: 2GiB }] }
    10.10.10.12: { nodename: opened }
