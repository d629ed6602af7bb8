# `writeStepFiles` writes the files that these steps name.
all:
  vars:
    vm_image: local-mini
    vm_accel: tcg
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: [{ path: /data, size: 64MiB }]
    vm_ports: ['auto:22']
    vm_timezone: UTC
    vm_proxy: http://proxy.invalid:3128
    vm_provision:
      - { name: run, run: echo run >>ran, env: { WORD: one, TOKEN: { from_file: with-secret/token } }, rerun: changed }
      - { name: script, script: crlf.sh, rerun: changed }
      - { name: wait, wait: test -s ran, sudo: true, rerun: changed }
      - { name: private-file, copy: tree/private, to: /opt/private, rerun: changed }
      - { name: program, copy: tree/program, to: bin/, rerun: changed }
      - { name: linked-file, copy: file-link, to: /opt/linked-file, rerun: changed }
      - { name: directory, copy: tree, to: /opt/directory, rerun: changed }
      - { name: contents, copy: tree/, to: /opt/contents, rerun: changed }
      - { name: linked-directory, copy: tree-link, to: /opt/linked, rerun: changed }
      - { name: empty, copy: tree/sticky/, to: /opt/empty, rerun: changed }
      - { name: hard-links, copy: hard-links, to: /opt, rerun: changed }
      - { name: with-secret, copy: with-secret, to: /opt, rerun: changed }
      - { name: playbook, playbook: site.yml, inputs: [hard-links], rerun: changed }
  hosts:
    10.10.10.10: { nodename: meta }
