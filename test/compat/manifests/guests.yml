# The mini image has no cloud-init, so vm_user_data causes a warning.
all:
  vars: { vm_image: local-mini, vm_accel: tcg, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_user_data: user-data.txt, vm_disks: [{ path: /data, size: 64MiB }] }
    10.10.10.11: { nodename: db, vm_disks: [{ path: /data, size: 64MiB, persistent: true }] }
