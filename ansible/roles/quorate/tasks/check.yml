---
- name: A preview has started no node, so it waits for none
  ansible.builtin.meta: end_host
  when: ansible_check_mode

- name: Every server sees the cluster
  ansible.builtin.include_tasks: status.yml
  vars:
    quorate_voters_expected: "{{ [3, quorate_servers | length] | min }}"

# Otherwise the first node would start a second cluster at boot if it lost its disk.
- name: The first node no longer bootstraps
  ansible.builtin.include_tasks: configure.yml
  vars:
    quorate_bootstraps: false
  when: not quorate_own_data.stat.exists | default(true)

- name: The cluster
  ansible.builtin.debug:
    msg: >-
      leader {{ (quorate_status.stdout | from_json).leader }};
      {% for m in (quorate_status.stdout | from_json).members %}{{ m.name }} {{ m.role }} {{ m.gateway }}{{ '; ' if not loop.last }}{% endfor %}
  when: inventory_hostname == quorate_servers | select('in', ansible_play_hosts) | first | default('')

- name: How to connect
  ansible.builtin.debug:
    msg:
      - "Clients: https://{{ quorate_nodes[inventory_hostname].gateway }}/v1, or any other node or load balancer"
      - "Dashboard: https://{{ quorate_nodes[inventory_hostname].gateway | regex_replace('[0-9]+$', '') }}{{ quorate_admin_port }}/ui/"
      - "The CA certificate ca.pem and admin.token are in {{ quorate_secrets_dir }}"
      - "On {{ 'this machine' if ansible_connection == 'local' else inventory_hostname }}, run: {{ command }} cluster status"
  vars:
    command: >-
      {{ 'sudo quorate-node ctl' if quorate_package else
         '. ' ~ (quorate_etc_dir ~ '/env') | quote ~ ' && ' ~ (quorate_programs_dir ~ '/quoratectl') | quote }}
  when: inventory_hostname == quorate_servers | select('in', ansible_play_hosts) | first | default('')
