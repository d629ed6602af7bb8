all:
  vars:
    vm_image: d12
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disks: []
  hosts:
    web: { ansible_host: 10.10.10.10 }
