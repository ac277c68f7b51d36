---
# Removes a node, which may be down: -e quorate_remove=HOST. Delete it from the inventory afterwards.
- name: Check the arguments
  hosts: quorate
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check
      ansible.builtin.assert:
        that: quorate_remove | default('') in groups['quorate']
        fail_msg: Name a host of the group quorate with -e quorate_remove=HOST.
        quiet: true
      run_once: true

- name: Leave out dead hosts
  ansible.builtin.import_playbook: find-unreachable.yml

- name: Find out whether it runs
  hosts: "{{ quorate_remove | default('!all', true) }}:!quorate_unreachable"
  gather_facts: false
  tasks:
    - name: Ask
      ansible.builtin.import_role:
        name: quorate
        tasks_from: running

- name: Take it out of the load balancers
  ansible.builtin.import_playbook: balancers.yml

- name: Hand over its vote and its records
  hosts: "quorate:!quorate_unreachable"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Remove
      ansible.builtin.import_role:
        name: quorate
        tasks_from: ctl
      vars:
        quorate_ctl: >-
          {{ ['cluster', 'remove', quorate_nodes[quorate_remove or inventory_hostname].name]
             + (['--i-know'] if quorate_allow_data_loss | bool else []) }}
      when: quorate_nodes[quorate_remove].role == 'server'

- name: Stop it
  hosts: "{{ quorate_remove | default('!all', true) }}"
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Retire
      ansible.builtin.import_role:
        name: quorate
        tasks_from: retire
