all:
  vars:
    vm_image: local-mini
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_ansible: { local_tasks: false }
    vm_provision: [{ name: first, playbook: site.yml, inputs: [] }]
  hosts:
    10.10.10.10: { nodename: meta }
