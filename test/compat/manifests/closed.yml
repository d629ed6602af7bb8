all:
  vars: { vm_image: local-mini, vm_arch: amd64, vm_accel: tcg, vm_cache: true, vm_internet: false }
  hosts:
    10.10.10.10: { nodename: closed }
    10.10.10.11:
      nodename: open
      vm_internet: true
      vm_shares: [{ host: /usr/share, guest: /mnt/share, inputs: [] }]
