all:
  vars:
    vm_image: d12
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disks: []
    vm_internet: [packages]
    vm_provision:
      - { name: acme-server, hosts: letsencrypt, script: paddock-letsencrypt.sh, args: server, sudo: true }
      - { name: acme-clients, script: paddock-letsencrypt.sh, args: client, sudo: true }
  hosts:
    web: { vm_address: 10.10.10.10, vm_alias: [www.example.com] }
    letsencrypt:
      vm_address: 10.10.10.240
      vm_image: d12
      vm_cpu: 1
      vm_mem: 512MiB
      vm_alias: [acme-v02.api.letsencrypt.org, acme-staging-v02.api.letsencrypt.org]
      vm_hidden: true
