---
# Configures HAProxy on the hosts of the group quorate_balancers. site.yml includes it.
- name: Install and configure HAProxy
  hosts: "quorate_balancers:!quorate_unreachable"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Load balancer
      ansible.builtin.import_role:
        name: quorate
        tasks_from: balancer
