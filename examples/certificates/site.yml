# A playbook as it runs in production. It knows nothing about the lab.
- name: Serve a site over HTTPS
  hosts: all
  become: true
  gather_facts: false
  vars:
    domain: www.example.com
  tasks:
    - name: Install nginx and certbot
      ansible.builtin.apt:
        name: [nginx, certbot]
        update_cache: true

    - name: Request the certificate
      ansible.builtin.command:
        cmd: certbot certonly -n --agree-tos -m admin@example.com --webroot -w /var/www/html -d {{ domain }}
        creates: /etc/letsencrypt/live/{{ domain }}

    - name: Configure the site
      ansible.builtin.copy:
        dest: /etc/nginx/conf.d/site.conf
        mode: "0644"
        content: |
          server {
            listen 443 ssl;
            ssl_certificate /etc/letsencrypt/live/{{ domain }}/fullchain.pem;
            ssl_certificate_key /etc/letsencrypt/live/{{ domain }}/privkey.pem;
            return 200 "Hello over HTTPS\n";
          }
      notify: Reload nginx

  handlers:
    - name: Reload nginx
      ansible.builtin.service:
        name: nginx
        state: reloaded
