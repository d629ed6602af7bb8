# yaml-language-server: $schema=../../schemas/manifest.schema.json
# A PostgreSQL primary and a streaming standby. Set DB_PASSWORD, then run `paddock up`.
all:
  vars:
    vm_image: d13
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disk: 8GiB
    vm_disks: [{ path: /data, size: 8GiB, persistent: true }]
    vm_provision:
      - { name: install, script: setup/install.sh, sudo: true }
      - { name: configure, script: setup/configure.sh, sudo: true }
      - { name: primary, hosts: primary, script: setup/primary.sh, sudo: true }
      - name: account
        hosts: primary
        script: setup/account.sh
        sudo: true
        env: { DB_PASSWORD: { from_env: DB_PASSWORD } }
      - { name: standby, hosts: standby, script: setup/standby.sh, sudo: true }
      - name: streaming
        hosts: standby
        wait: sudo -iu postgres psql -Atc 'TABLE pg_stat_wal_receiver' | grep -q '|streaming|'
  children:
    primary:
      hosts:
        10.10.50.11: { nodename: pg-1, vm_ports: ["15432:5432"] }
    standby:
      hosts:
        10.10.50.12: { nodename: pg-2, vm_ports: ["15433:5432"] }
