---
- name: Cluster status
  ansible.builtin.command:
    argv: ["{{ quorate_script }}", ctl, -o, json, cluster, status]
  register: quorate_status
  changed_when: false
  check_mode: false
  when: quorate_role == 'server'
  until:
    - quorate_status.rc == 0
    - (quorate_status.stdout | from_json).leader | length > 0
    - quorate_name in members | selectattr('role', 'in', ['voter', 'standby', 'spare']) | map(attribute='name')
    - members | selectattr('role', 'equalto', 'voter') | length >= quorate_voters_expected
  retries: "{{ quorate_wait_tries }}"
  delay: 1
  vars:
    members: "{{ (quorate_status.stdout | from_json).members }}"
