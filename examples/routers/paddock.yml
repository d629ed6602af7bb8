# yaml-language-server: $schema=../../schemas/manifest.schema.json
# Three OSPF routers in a triangle. Each link is its own network.
all:
  vars:
    vm_image: d13
    vm_cpu: 1
    vm_mem: 768MiB
    vm_disk: 8GiB
    vm_disks: []
    vm_domain: lab.test
    vm_provision:
      - { name: install, script: setup/install.sh, sudo: true }
      - { name: ospf, script: setup/ospf.sh, sudo: true, rerun: changed }
      - name: converged
        wait: test "$(ip route show root 10.255.0.0/24 proto ospf | grep -c 'via.*dev to-')" -eq 2
  hosts:
    10.10.60.11:
      nodename: r1
      vm_env: { ROUTER_ID: 10.255.0.1 }
      vm_nics:
        - { network: r1-r2, name: to-r2, address: 10.12.0.1/30 }
        - { network: r1-r3, name: to-r3, address: 10.13.0.1/30 }
    10.10.60.12:
      nodename: r2
      vm_env: { ROUTER_ID: 10.255.0.2 }
      vm_nics:
        - { network: r1-r2, name: to-r1, address: 10.12.0.2/30 }
        - { network: r2-r3, name: to-r3, address: 10.23.0.1/30 }
    10.10.60.13:
      nodename: r3
      vm_env: { ROUTER_ID: 10.255.0.3 }
      vm_nics:
        - { network: r1-r3, name: to-r1, address: 10.13.0.2/30 }
        - { network: r2-r3, name: to-r2, address: 10.23.0.2/30 }
