- name: Create the directory for jails
  ansible.builtin.file:
    path: /etc/fail2ban/jail.d
    state: directory
    mode: "0755"

- name: Read the logins from the journal
  ansible.builtin.copy:
    content: "[sshd]\nbackend = systemd\n"
    dest: /etc/fail2ban/jail.d/journal.conf
    mode: "0644"

- name: Install fail2ban
  ansible.builtin.apt:
    name: fail2ban
