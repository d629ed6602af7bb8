all:
  vars: { vm_image: local-mini, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta, vm_cpu: 2, vm_ports: ["8080:80"] }
