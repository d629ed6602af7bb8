all:
  vars:
    vm_image: local-empty
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_provision: [{ name: first, run: date }]
  children:
    web:
      hosts:
        10.10.10.10: { nodename: meta, vm_disks: [], vm_ports: ['auto:80'], vm_user_data: user-data.txt }
  hosts:
    10.10.10.11: { nodename: db, vm_ports: ['auto:localhost:3000'], vm_forward_agent: true, vm_disks: [{ path: /data, size: 64MiB, persistent: true }] }
