---
- name: Prepare what only the machine that runs Ansible has
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Programs, authority and secrets
      ansible.builtin.import_role:
        name: quorate
        tasks_from: controller

- name: Install programs, certificates and configuration; nothing is restarted yet
  hosts: "quorate:!quorate_unreachable"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Install
      ansible.builtin.import_role:
        name: quorate
        tasks_from: install

# After stop.yml, no server can elect a leader until a majority runs.
- name: Start the stopped servers that have data, all at once
  hosts: "quorate:!quorate_unreachable"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Resume
      ansible.builtin.import_role:
        name: quorate
        tasks_from: resume

- name: Start the other nodes that do not run, one at a time
  hosts: quorate_start_first:quorate_start_server:quorate_start_gateway
  gather_facts: false
  serial: 1
  max_fail_percentage: 0
  tasks:
    - name: Roll
      ansible.builtin.import_role:
        name: quorate
        tasks_from: roll
      vars:
        quorate_steps: [start]

- name: Configure the load balancers
  ansible.builtin.import_playbook: balancers.yml

- name: Restart or reload what runs with something older, one node at a time
  hosts: "quorate:!quorate_unreachable"
  gather_facts: false
  serial: 1
  max_fail_percentage: 0
  tasks:
    - name: Roll
      ansible.builtin.import_role:
        name: quorate
        tasks_from: roll
      vars:
        quorate_steps: [restart, reload]

- name: Check the cluster
  hosts: "quorate:!quorate_unreachable"
  gather_facts: false
  tasks:
    - name: Check
      ansible.builtin.import_role:
        name: quorate
        tasks_from: check
