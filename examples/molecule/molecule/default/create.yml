- name: Create the lab
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start the nodes
      ansible.builtin.command:
        argv: [paddock, up, --file, "{{ playbook_dir }}/paddock.yml"]
      changed_when: true
