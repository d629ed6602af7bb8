all:
  vars:
    vm_image: local-mini
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_internet: [192.0.2.0/24]
    vm_provision: [{ name: first, run: date }]
  hosts:
    10.10.10.10: { nodename: meta }
