all:
  vars: { vm_image: local-debian, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: inherits }
    10.10.10.11: { nodename: names-its-own, vm_image: local-mini }
