all:
  vars: { vm_image: local-mini, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: stopped }
    10.10.10.11: { nodename: begun }
    10.10.10.12: { nodename: begun-and-edited }
    10.10.10.13: { nodename: half-gone }
    10.10.10.14: { nodename: gone }
