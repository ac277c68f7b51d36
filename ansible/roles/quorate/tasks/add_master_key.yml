---
- name: Read the feature level
  ansible.builtin.import_tasks: status.yml
  vars:
    quorate_voters_expected: 1

- name: No rollback is pending
  ansible.builtin.assert:
    that: (quorate_status.stdout | from_json).feature_level >= 7
    fail_msg: Version 0.2 cannot read a second master key. Finish the upgrade first, as docs/guides/upgrading.md describes.
    quiet: true

- name: Read which key is active
  ansible.builtin.command:
    argv: ["{{ quorate_script }}", ctl, -o, json, master-key, status]
  register: quorate_master_key
  changed_when: false

# If the file has more keys than that, an interrupted rotation continues with the key that it added.
- name: Add a key on the control machine
  ansible.builtin.command:
    argv:
      - "{{ role_path }}/files/master-key"
      - "{{ quorate_secrets_dir }}/master.key"
      - "{{ (quorate_master_key.stdout | from_json).active.number + 1 }}"
      - "{{ quorate_wrap_command }}"
  register: quorate_key_file
  changed_when: "'changed' in quorate_key_file.stdout"
  delegate_to: localhost
  become: false
