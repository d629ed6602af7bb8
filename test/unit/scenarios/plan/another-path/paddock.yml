all:
  vars: { vm_image: local-mini, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: node-1, vm_disks: [{ path: /pg, persistent: true }, { path: /log }] }
