---
- name: Build the release
  ansible.builtin.command:
    argv: ["{{ quorate_source_dir }}/script/server", --release, --build-only]
  register: quorate_build
  # The programs' own checksums say, at the copy, whether anything has changed.
  changed_when: false
  when: not (quorate_bin_dir or hostvars[node].quorate_bin_dir | default('') or hostvars[node].quorate_package | default(''))
  vars:
    node: "{{ groups['quorate'][0] }}"

- name: Preview a new host
  ansible.builtin.import_tasks: preview_new.yml
  vars:
    quorate_last_file: "{{ quorate_secrets_dir }}/master.key"
    quorate_new_files: a CA, an admin token and a master key in {{ quorate_secrets_dir }}
  when: ansible_check_mode

- name: Folder of the secrets
  ansible.builtin.file:
    path: "{{ quorate_secrets_dir }}"
    state: directory
    mode: "0700"

- name: Certificate authority
  ansible.builtin.command:
    argv: ["{{ role_path }}/files/authority", init, "{{ quorate_secrets_dir }}", "{{ quorate_authority_days }}"]
  register: quorate_authority
  changed_when: "'made' in quorate_authority.stdout"

- name: Admin token
  ansible.builtin.command:
    argv: [openssl, rand, -hex, -out, "{{ quorate_secrets_dir }}/admin.token", "24"]
    creates: "{{ quorate_secrets_dir }}/admin.token"

- name: Master key
  ansible.builtin.command:
    argv: ["{{ role_path }}/files/master-key", "{{ quorate_secrets_dir }}/master.key", "1", "{{ quorate_wrap_command }}"]
  register: quorate_key_file
  changed_when: "'changed' in quorate_key_file.stdout"

- name: Secrets are for their owner only
  ansible.builtin.file:
    path: "{{ quorate_secrets_dir }}/{{ item }}"
    mode: "0600"
  loop: [admin.token, master.key, ca.key]
