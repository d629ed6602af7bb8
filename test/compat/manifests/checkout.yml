# The manifest that `init dev` wrote in 0.10, with a step and the `inputs` that a template needs. The spec hash covers
# the uid and the path of the share, so both are fixed. Every host has this directory, and `same_path` accepts it.
all:
  vars:
    vm_image: local-mini
    vm_arch: amd64
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1
    vm_disks: []
    vm_default_route: inventory
    node_admin_uid: 1000
    vm_shares:
      - host: /usr/local/src
        guest: /src
        readonly: false
        workdir: true
        same_path: true
        watch: true
        cache: true
        guest_dirs: [node_modules]
        inputs: []
    vm_login_shell: true
    vm_provision: [{ name: first, run: date }]
  hosts:
    10.10.10.10: { nodename: dev }
