# Three replicas for failover.test.ts. Build their image with: paddock image build mini
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.11: { nodename: db-1 }
    10.10.10.12: { nodename: db-2 }
    10.10.10.13: { nodename: db-3 }
