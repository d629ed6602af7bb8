all:
  vars:
    vm_image: local-mini
    vm_arch: amd64
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1
    vm_disks: []
    vm_default_route: management
    vm_host_ports: [5432]
    vm_proxy: http://localhost:3142
    vm_provision: [{ name: first, run: date }]
  hosts:
    10.10.10.10: { nodename: meta }
