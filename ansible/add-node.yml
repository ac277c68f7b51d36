---
# Adds a host of the inventory to a running cluster: -e quorate_add=HOST. It may have been removed before.
- name: Check the arguments
  hosts: quorate
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check
      ansible.builtin.assert:
        that: quorate_add | default('') in groups['quorate']
        fail_msg: Name a host of the group quorate with -e quorate_add=HOST.
        quiet: true
      run_once: true

- name: Leave out dead hosts
  ansible.builtin.import_playbook: find-unreachable.yml

- name: Allow the server to join
  hosts: "quorate:!quorate_unreachable:!{{ quorate_add | default('all') }}"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Add
      ansible.builtin.import_role:
        name: quorate
        tasks_from: ctl
      vars:
        quorate_ctl: [cluster, add, "{{ quorate_nodes[quorate_add | default(inventory_hostname)].name }}"]
      when: quorate_nodes[quorate_add].role == 'server'

- name: Install and start it
  ansible.builtin.import_playbook: site.yml
