# yaml-language-server: $schema=../../schemas/manifest.schema.json
# Hosts without a nodename are named <pg_cluster>-<pg_seq>: here, pg-test-1 to pg-test-3.
# The other pg_ variables are for your playbooks. Paddock ignores them.
all:
  vars:
    admin_ip: 10.10.20.10
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    pg_version: 17
  children:
    infra:
      hosts:
        10.10.20.10: { nodename: infra, vm_protect: true, vm_alias: [repo.lab, grafana.lab] }
    pg-test:
      vars:
        pg_cluster: pg-test
        vm_disks: [{ path: /data, size: 512MiB, persistent: true }]
      hosts:
        10.10.20.11: { pg_seq: 1, pg_role: primary }
        10.10.20.12: { pg_seq: 2, pg_role: replica }
        10.10.20.13: { pg_seq: 3, pg_role: replica }
