- name: Restart nginx
  ansible.builtin.systemd:
    name: nginx
    state: restarted
