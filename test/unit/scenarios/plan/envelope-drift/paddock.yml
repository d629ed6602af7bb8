all:
  vars: { vm_image: local-mini, vm_disks: [], node_admin_username: admin, vm_accel: tcg }
  hosts:
    10.20.30.10: { nodename: meta }
    10.20.30.11: { nodename: node-1 }
    10.20.30.12: { nodename: node-2 }
