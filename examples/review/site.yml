- hosts: web
  become: true
  gather_facts: false
  vars:
    services:
      - { name: app, command: sleep infinity, enabled: true }
  tasks:
    - name: Configure the application
      ansible.builtin.copy:
        dest: /etc/app.conf
        content: "workers = 2\n"
        mode: '0640'
      notify: Restart the application

    - name: Install the services
      ansible.builtin.template:
        src: unit.j2
        dest: /etc/systemd/system/{{ item.name }}.service
        mode: '0644'
      loop: '{{ services }}'

    - name: Start the services
      ansible.builtin.systemd:
        name: '{{ item.name }}'
        state: started
        enabled: '{{ item.enabled | default(omit) }}'
      loop: '{{ services }}'
  handlers:
    - name: Restart the application
      ansible.builtin.systemd: { name: app, state: restarted }
