all:
  vars:
    vm_image: local-debian # paddock image build debian
    vm_cache: true # only the first `molecule create` of each image boots
    vm_cpu: 2
    vm_mem: 1GiB
  hosts:
    web: { ansible_host: 10.10.10.10 }
