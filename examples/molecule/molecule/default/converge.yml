- name: Apply the role
  hosts: all
  become: true
  gather_facts: false
  roles:
    - role: "{{ lookup('env', 'MOLECULE_PROJECT_DIRECTORY') }}"
      service_address_interface: "{{ paddock_private_interface }}"
