# A private checkout. The spec hash covers its path on the host, so that is fixed.
all:
  vars:
    vm_image: local-mini
    vm_arch: amd64
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1
    vm_disks: []
    vm_shares: [{ host: /usr/local/src, guest: /src, private: true, workdir: true, same_path: true }]
    vm_provision: [{ name: first, run: date }]
  hosts:
    10.10.10.10: { nodename: dev }
