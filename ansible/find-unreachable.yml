---
# add-node.yml and remove-node.yml begin with this, so that a dead host does not block its replacement.
- name: Find the hosts that are unreachable
  hosts: "quorate:quorate_balancers"
  gather_facts: false
  tasks:
    - name: Reach the host
      ansible.builtin.ping:
      register: quorate_ping
      ignore_unreachable: true

    - name: Leave it out of this run
      ansible.builtin.group_by:
        key: quorate_unreachable
      changed_when: false
      when: quorate_ping is unreachable

- name: Check that enough hosts are left
  hosts: "quorate:quorate_balancers"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: The new host is reachable
      ansible.builtin.assert:
        that: quorate_ping is reachable
        fail_msg: "{{ inventory_hostname }} is unreachable."
        quiet: true
      when: inventory_hostname == quorate_add | default('')

    - name: A server is left
      ansible.builtin.assert:
        that: others | map('extract', hostvars) | map(attribute='quorate_role', default='server') | select('equalto', 'server') | list | length > 0
        fail_msg: No other server is reachable.
        quiet: true
      run_once: true
      vars:
        others: "{{ groups['quorate'] | difference(groups['quorate_unreachable'] | default([]) + [quorate_add | default('')]) }}"

    - name: What is left out
      ansible.builtin.debug:
        msg: "{{ inventory_hostname }} is unreachable, so this run leaves it out. Run site.yml if it returns."
      when: quorate_ping is unreachable and inventory_hostname != quorate_remove | default('')
