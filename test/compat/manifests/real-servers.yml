all:
  vars: { vm_image: local-mini, vm_arch: amd64, vm_accel: tcg, vm_default_route: inventory }
  hosts:
    web:
      ansible_host: 192.0.2.10
      vm_address: 10.10.10.10
      vm_ssh_port: 2222
      vm_root_login: true
      vm_shares: [{ host: /usr/share, guest: /mnt/share, transport: 9p }]
    db:
      vm_address: 10.10.10.11
      vm_disks: [{ path: /data, size: 1GiB, options: [noatime, nodev] }]
      vm_shares: [{ host: /usr/share, guest: /mnt/share, cache: true }]
