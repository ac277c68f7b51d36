---
- name: Preview a new host
  ansible.builtin.import_tasks: preview_new.yml
  vars:
    quorate_last_file: /etc/haproxy/quorate/ca.pem
    quorate_new_files: HAProxy, a certificate and haproxy.cfg
  when: ansible_check_mode

- name: Look for HAProxy
  ansible.builtin.stat:
    path: /usr/sbin/haproxy
    get_checksum: false
  register: quorate_haproxy

- name: Install HAProxy
  ansible.builtin.apt:
    name: [haproxy, openssl]
    update_cache: true
  when: not quorate_haproxy.stat.exists

- name: Directory for certificates
  ansible.builtin.file:
    path: /etc/haproxy/quorate
    state: directory
    mode: "0700"

- name: Certificate from the cluster's CA
  ansible.builtin.include_tasks: certificate.yml
  vars:
    quorate_certificate: public
    quorate_certificate_suffix: crt # Only then does HAProxy look for public.key.
    quorate_certificate_dir: /etc/haproxy/quorate
    quorate_certificate_subject: "{{ inventory_hostname }}"
    quorate_certificate_names: "{{ [quorate_host] + quorate_balancer_names }}"
  when: not quorate_balancer_cert_file

- name: Certificate from another CA
  ansible.builtin.copy:
    src: "{{ item.src }}"
    dest: "/etc/haproxy/quorate/{{ item.dest }}"
    mode: "0600"
  diff: false
  loop:
    - {src: "{{ quorate_balancer_key_file }}", dest: public.key}
    - {src: "{{ quorate_balancer_cert_file }}", dest: public.crt}
  when: quorate_balancer_cert_file | length > 0

- name: CA certificate of the nodes
  ansible.builtin.copy:
    content: "{{ quorate_trusted_cas }}\n"
    dest: /etc/haproxy/quorate/ca.pem
    mode: "0644"

- name: Write haproxy.cfg
  ansible.builtin.template:
    src: haproxy.cfg.j2
    dest: /etc/haproxy/haproxy.cfg
    mode: "0644"
    validate: /usr/sbin/haproxy -c -f %s

# A digest instead of a handler, so that the run after an interrupted one still reloads.
- name: Start or reload HAProxy
  ansible.builtin.shell: |
    set -eo pipefail
    files=$(cat /etc/haproxy/haproxy.cfg /etc/haproxy/quorate/* | sha256sum)
    if systemctl --quiet is-active haproxy && [ "$files" = "$(cat /etc/haproxy/loaded.sum)" ]; then exit 0; fi
    systemctl --quiet enable haproxy
    systemctl reload-or-restart haproxy
    echo "$files" | tee /etc/haproxy/loaded.sum
  args:
    executable: /bin/bash
  register: quorate_haproxy_loaded
  changed_when: quorate_haproxy_loaded.stdout | length > 0
