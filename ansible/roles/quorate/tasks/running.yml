---
- name: Whether the node runs
  ansible.builtin.command:
    argv: ["{{ quorate_script }}", status]
  register: quorate_before
  changed_when: false
  failed_when: false
  check_mode: false
