---
- name: Stop the node
  ansible.builtin.import_tasks: stop.yml

- name: Do not start it at boot
  ansible.builtin.systemd_service:
    name: quorated
    enabled: false
  when: quorate_package | length > 0 and quorate_installed is reachable

- name: What is left to do
  ansible.builtin.debug:
    msg: "Delete {{ inventory_hostname }} from the inventory. Its data stays in {{ quorate_data_dir }}."

- name: The node could not return its leases
  ansible.builtin.debug:
    msg: >-
      If {{ quorate_name }} was lost while it ran, its leases are presumed spent. Once you are sure that it has stopped for good,
      run on a server: quorate-node ctl cluster settle {{ quorate_name }}
  when: quorate_before.rc | default(1) != 0
