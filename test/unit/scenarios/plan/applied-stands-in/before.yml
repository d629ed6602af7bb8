all:
  vars: { vm_image: local-mini, vm_disks: [], admin_ip: 10.10.10.11 }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: node-1 }
