# yaml-language-server: $schema=../../schemas/manifest.schema.json
# Two PostgreSQL servers under Patroni, and the etcd server that holds their leader lock.
all:
  vars:
    vm_image: d12
    vm_cpu: 1
    vm_mem: 768MiB
    vm_disk: 8GiB
    vm_disks: []
    vm_provision:
      - sudo: true
        steps:
          - { name: install, script: setup/install.sh, args: $PACKAGES }
          - { name: etcd, hosts: dcs, script: setup/etcd.sh }
          - { name: patroni, hosts: db, script: setup/patroni.sh }
      - name: replicating
        hosts: dcs
        wait: curl -fsS http://db1:8008/cluster | grep -q sync_standby
        timeout: 15m
  children:
    db:
      vars:
        vm_disks: [{ path: /data, size: 4GiB, fs: ext4 }]
        vm_env: { PACKAGES: patroni postgresql python3-etcd }
      hosts:
        10.10.60.11: { nodename: db1 }
        10.10.60.12: { nodename: db2 }
    dcs:
      vars:
        vm_env: { PACKAGES: curl etcd-server }
      hosts:
        10.10.60.10: { nodename: etcd }
