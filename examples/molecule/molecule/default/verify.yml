- name: Verify the role
  hosts: all
  gather_facts: false
  tasks:
    - name: List the addresses on the private network
      ansible.builtin.command: ip -json address show to 10.10.10.0/24
      register: listed
      changed_when: false

    - name: Check that the private interface has both addresses
      vars:
        interface: "{{ listed.stdout | from_json | selectattr('ifname', 'defined') | first }}"
        addresses: "{{ interface.addr_info | selectattr('local', 'defined') | map(attribute='local') | list }}"
      ansible.builtin.assert:
        that:
          - interface.ifname == paddock_private_interface
          - addresses == [ansible_host, '10.10.10.100']
