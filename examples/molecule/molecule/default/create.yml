- name: Create the lab
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start the nodes
      ansible.builtin.command:
        argv: [paddock, up, --file, "{{ playbook_dir }}/paddock.yml"]
      changed_when: true

    - name: Read the nodes' SSH ports
      ansible.builtin.meta: refresh_inventory

    # `molecule login` needs this file. It holds loopback addresses, because the host cannot reach inventory addresses.
    - name: Write the instance configuration
      ansible.builtin.copy:
        dest: "{{ molecule_instance_config }}"
        mode: "0600"
        content: |
          {% for name in groups.all %}
          - instance: {{ name | to_json }}
            address: {{ hostvars[name].ansible_ssh_host | to_json }}
            port: {{ hostvars[name].ansible_ssh_port }}
            user: {{ hostvars[name].ansible_ssh_user | to_json }}
            identity_file: {{ hostvars[name].ansible_ssh_private_key_file | to_json }}
          {% endfor %}
