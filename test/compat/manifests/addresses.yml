all:
  vars:
    vm_image: local-mini
    vm_arch: amd64
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_internet: false
    vm_ansible: { local_tasks: false }
    vm_provision: [{ name: first, run: date }]
  hosts:
    web.example.com: { nodename: web, vm_address: 10.10.10.10, vm_server_addresses: [203.0.113.11, '2001:db8::11'] }
    db.example.com: { nodename: db, vm_address: 10.10.10.11, vm_server_addresses: 198.51.100.21/24, vm_hidden: true }
