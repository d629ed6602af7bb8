# yaml-language-server: $schema=../../schemas/manifest.schema.json
# A kubeadm cluster. For another worker, add a line at the end with an address up to 10.10.70.39.
all:
  vars:
    vm_image: d13
    vm_cpu: 1
    vm_mem: 1GiB
    vm_disk: 16GiB
    vm_disks: []
    vm_cache: true
    vm_internet: [packages]
    vm_env:
      KUBERNETES_URL: https://dl.k8s.io/release
      KUBERNETES_VERSION: v1.34.3
      ETCD_VERSION: 3.6.5-0
      JOIN_TOKEN: labkey.0123456789abcdef
    vm_provision:
      - sudo: true
        steps:
          - { name: install, script: setup/install.sh, args: $PROGRAMS }
          - { name: network, script: setup/network.sh }
          - { name: emulation, script: setup/emulation.sh }
          - { name: init, hosts: control_plane, script: setup/init.sh }
          - name: join
            hosts: workers
            run: kubeadm join control:6443 --token "$JOIN_TOKEN" --discovery-token-unsafe-skip-ca-verification
      - name: ready
        hosts: control_plane
        timeout: 20m
        wait: |
          kubectl wait --for=condition=Ready --timeout=5m nodes $PADDOCK_NODES_ALL
          kubectl rollout status --namespace=kube-system --timeout=5m daemonset/kube-proxy deployment/coredns
  children:
    control_plane:
      vars:
        vm_env: { PROGRAMS: kubeadm kubelet kubectl }
      hosts:
        10.10.70.10: { nodename: control, vm_mem: 2GiB, vm_ports: [6443] }
    workers:
      vars:
        vm_env: { PROGRAMS: kubeadm kubelet }
      hosts:
        10.10.70.11: { nodename: worker-1 }
