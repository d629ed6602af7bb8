# A role that a container cannot test well: a systemd unit adds an address to a network interface.
- name: Install the unit
  ansible.builtin.template:
    src: service-address.service.j2
    dest: /etc/systemd/system/service-address.service
    mode: "0644"
  register: service_address_unit

- name: Start the unit
  ansible.builtin.systemd:
    name: service-address
    enabled: true
    daemon_reload: "{{ service_address_unit is changed }}"
    state: "{{ 'restarted' if service_address_unit is changed else 'started' }}"
