- name: Create the lab
  hosts: localhost
  gather_facts: false
  tasks:
    # Unlike `command`, `raw` packs no Python module, which saves about a second.
    - name: Start the nodes
      ansible.builtin.raw: paddock up --file {{ playbook_dir | quote }}/paddock.yml
      changed_when: true
