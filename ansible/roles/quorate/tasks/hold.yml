---
# A node that an older version of this role installed lacks `quorate-node ctl`.
- name: Update the script that controls the node
  ansible.builtin.copy:
    src: quorate-node
    dest: "{{ quorate_script }}"
    mode: "0755"

- name: Tell it how to reach the node
  ansible.builtin.template:
    src: env.j2
    dest: "{{ quorate_etc_dir }}/env"
    mode: "0644"
    force: false

- name: Read the feature level
  ansible.builtin.import_tasks: status.yml
  vars:
    quorate_voters_expected: 1

- name: The cluster is new enough for a rolling upgrade
  ansible.builtin.assert:
    that: (quorate_status.stdout | from_json).feature_level >= 7
    fail_msg: >-
      This version does not roll from 0.2. Upgrade to 0.3.0 with its playbooks first, and run its finalize.yml.
      Or stop all nodes for the upgrade, as docs/guides/upgrading.md describes.
    quiet: true

- name: Hold the feature level
  ansible.builtin.command:
    argv: ["{{ quorate_script }}", ctl, cluster, hold]
  changed_when: true
  when: not status.feature_level_hold | default(0, true)
  vars:
    status: "{{ quorate_status.stdout | from_json }}"
