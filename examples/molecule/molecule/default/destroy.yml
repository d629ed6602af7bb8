- name: Destroy the lab
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Delete the nodes and their disks
      ansible.builtin.command:
        argv: [paddock, purge, --yes]
      changed_when: true
