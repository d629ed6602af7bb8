all:
  vars:
    vm_image: local-mini
    vm_domain: lab.test
    vm_interface: eth1
    vm_boot_timeout: 30m
    node_admin_uid: 1200
  hosts:
    10.10.10.10:
      nodename: router
      vm_nics:
        - { network: dmz, address: 192.168.1.1/28, name: eth2 }
        - { network: trunk }
      vm_disks:
        - { name: wal, size: 1GiB, fs: none, persistent: true }
        - { path: /data, size: 2GiB }
    10.10.10.11:
      nodename: web
      vm_nics: [{ network: dmz, address: [192.168.1.2/28, "fd00:1::2/64"] }]
      vm_env: { ROLE: web }
      vm_image:
        url: https://images.invalid/golden.qcow2
        sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
