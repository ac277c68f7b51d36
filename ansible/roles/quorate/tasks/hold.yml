---
- name: Read the feature level
  ansible.builtin.import_tasks: status.yml
  vars:
    quorate_voters_expected: 1

- name: The cluster is new enough for a rolling upgrade
  ansible.builtin.assert:
    that: status.feature_level >= 13
    fail_msg: >-
      A rolling upgrade starts from version 0.8.0. Upgrade to it with its playbooks, and run its finalize.yml.
      Or stop all nodes for the upgrade, as docs/guides/upgrading.md describes.
    quiet: true
  vars:
    status: "{{ quorate_status.stdout | from_json }}"

- name: Hold the feature level
  ansible.builtin.command:
    argv: ["{{ quorate_script }}", ctl, cluster, hold]
  changed_when: true
  when: not status.feature_level_hold | default(0, true)
  vars:
    status: "{{ quorate_status.stdout | from_json }}"
