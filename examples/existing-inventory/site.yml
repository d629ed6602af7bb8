- name: Gather the facts of the monitoring server
  hosts: monitoring

- name: Configure the servers
  hosts: all
  become: true
  gather_facts: false
  roles: [fail2ban]
  tasks:
    - name: Set the login message
      ansible.builtin.copy:
        content: "{{ inventory_hostname }} is managed by Ansible.\n"
        dest: /etc/motd
        mode: "0644"
      tags: motd

    - name: Limit the journal
      ansible.builtin.template:
        src: journald.conf.j2
        dest: /etc/systemd/journald.conf
        mode: "0644"
      notify: Restart journald
      tags: journal

  handlers:
    - name: Restart journald
      ansible.builtin.systemd:
        name: systemd-journald
        state: restarted

- name: Configure the proxy
  hosts: web
  become: true
  gather_facts: false
  roles: [proxy]
  post_tasks:
    - name: Announce the change
      ansible.builtin.uri:
        url: "{{ chat_webhook }}"
        method: POST
        body_format: json
        body:
          text: "Configured {{ ansible_play_hosts | join(', ') }}"
      run_once: true
      ignore_errors: true   # an outage of the chat must not fail the run
      tags: announce
