all:
  vars:
    vm_image: el9
    vm_version: '9.6'
    vm_arch: x86_64
    vm_accel: tcg
    node_admin_uid: 88
    vm_hosts: [{ address: 10.20.30.2, names: [app.lab, api.lab] }]
  children:
    db:
      vars: { pg_cluster: pg-main, vm_scale: 2, vm_mem: 1.5G }
      hosts:
        10.20.30.10: { pg_seq: 1, vm_protect: yes, vm_alias: db.lab }
        10.20.30.11: { pg_seq: 2, vm_scale: 3, vm_disks: { path: /pg/wal/, size: 8GB, fs: XFS } }
    web:
      hosts:
        front:
          ansible_host: 10.20.30.20
          vm_cpu: '4'
          vm_ports:
            - '0.0.0.0:8443:443/tcp'
            - '5300:53/udp'
            - '9000-9002:7000-7002'
            - '5432:10.20.30.20:5432'
            - { host: 8125, guest: 8125, protocol: udp, address: 127.0.0.1 }
