all:
  vars: { vm_image: local-mini, vm_arch: amd64, vm_accel: tcg, vm_internet: [packages] }
  hosts:
    10.10.10.10: { nodename: packages }
    10.10.10.11:
      nodename: listed
      vm_internet: [example.org, '*.example.net', 'example.com:8443', 192.0.2.0/24, '198.51.100.7:5432']
