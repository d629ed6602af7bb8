# The spec hash covers the path of a share, so every host must have this directory.
all:
  vars:
    vm_image: local-mini
    vm_arch: amd64
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_forward_agent: true
    vm_shares: [{ host: /usr/share/misc, guest: /src, workdir: true, inputs: [] }]
    vm_ports: ['auto:localhost:3000']
    vm_provision: [{ name: first, run: date }]
  hosts:
    10.10.10.10: { nodename: dev }
