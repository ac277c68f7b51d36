---
- name: Check what the inventory says
  ansible.builtin.assert:
    that:
      - quorate_first in quorate_servers
      - quorate_role in ['server', 'gateway']
      - quorate_name is match('^[A-Za-z0-9]([A-Za-z0-9.-]{0,61}[A-Za-z0-9])?$')
    fail_msg: >-
      quorate_first must be a server of the group quorate, quorate_role server or gateway, and quorate_name a host name
      of at most 63 letters, digits, dots and dashes
    quiet: true

- name: Sort the nodes into the order in which they start
  ansible.builtin.group_by:
    key: "quorate_start_{{ 'first' if inventory_hostname == quorate_first else quorate_role }}"
  changed_when: false

- name: Preview a new host
  ansible.builtin.import_tasks: preview_new.yml
  vars:
    quorate_last_file: "{{ quorate_etc_dir }}/env"
    quorate_new_files: the programs, certificates, secrets and configuration of a {{ quorate_role }}
  when: ansible_check_mode

- name: Install the package or the binaries
  ansible.builtin.include_tasks: "install_{{ 'package' if quorate_package else 'binaries' }}.yml"

- name: The program finds its libraries
  ansible.builtin.command:
    argv: ["{{ quorate_programs_dir }}/quorated", --version]
  register: quorate_version
  changed_when: false
  failed_when: false
  check_mode: false

- name: Say which libraries are missing
  ansible.builtin.fail:
    msg: >-
      {{ quorate_programs_dir }}/quorated does not run here: {{ quorate_version.stderr | default(quorate_version.msg, true) }}.
      Set quorate_setup_hosts, or run script/setup build on the host; it must have the Debian release of the build.
  when: quorate_version.rc | default(1) != 0

- name: Master key
  ansible.builtin.import_tasks: master_key.yml

- name: Certificates
  ansible.builtin.include_tasks: certificate.yml
  vars:
    quorate_certificate: "{{ item.name }}"
    quorate_certificate_dir: "{{ quorate_etc_dir }}"
    quorate_certificate_subject: "{{ item.subject }}"
    quorate_certificate_names: "{{ item.names }}"
  loop:
    # A server is known to the others by its name. Gateways share a name that allows nothing else.
    - name: peer
      subject: "{{ quorate_name if quorate_role == 'server' else 'quorate-gateway' }}"
      names: ["DNS:{{ quorate_name if quorate_role == 'server' else 'quorate-gateway' }}"]
    - name: gateway
      subject: "{{ quorate_name }}"
      names: "{{ [quorate_host, 'localhost', '127.0.0.1'] + quorate_gateway_names }}"
  loop_control:
    label: "{{ item.name }}"

- name: The service can read its private keys
  ansible.builtin.file:
    path: "{{ quorate_etc_dir }}/{{ item }}.key"
    group: quorate
    mode: "0640"
  loop: [peer, gateway]
  when: quorate_package | length > 0

- name: Directories for the files in quorate_files
  ansible.builtin.file:
    path: "{{ quorate_etc_dir }}/{{ item }}"
    state: directory
    group: "{{ 'quorate' if quorate_package else omit }}"
    mode: "0750"
  loop: "{{ quorate_files | map('dirname') | select | unique | list }}"

# This setting came in the same version.
- name: Whether the gateway can do without the admin token
  ansible.builtin.command:
    argv: ["{{ quorate_programs_dir }}/quoratectl", explain, node.admin_allowed_ips]
  register: quorate_forwarding
  changed_when: false
  failed_when: false
  check_mode: false
  when: quorate_role == 'gateway'

- name: CA certificate, admin token, environment and other files
  ansible.builtin.copy:
    content: "{{ files[item] }}"
    dest: "{{ quorate_etc_dir }}/{{ item }}"
    group: "{{ 'quorate' if quorate_package else omit }}"
    mode: "{{ '0644' if item in ['ca.pem', 'env'] else quorate_secret_mode }}"
  diff: false
  no_log: true
  loop: "{{ ['ca.pem', 'env', 'environment'] + (['admin.token'] if quorate_has_token else []) + quorate_files | list }}"
  vars:
    own:
      ca.pem: "{{ quorate_trusted_cas }}\n"
      admin.token: "{{ lookup('ansible.builtin.file', quorate_secrets_dir ~ '/admin.token', rstrip=false) }}"
      env: "{{ lookup('ansible.builtin.template', 'env.j2') }}"
      environment: "{{ lookup('ansible.builtin.template', 'environment.j2') }}"
    files: "{{ own | combine(quorate_files) }}"

- name: Nobody begins a second cluster
  when: inventory_hostname == quorate_first and not quorate_snapshot
  block:
    - name: Look for the first node's data
      ansible.builtin.stat:
        path: "{{ quorate_data_dir }}/CURRENT"
      register: quorate_own_data

    - name: Look for data on the other servers
      ansible.builtin.stat:
        path: "{{ quorate_nodes[item].data_dir }}/CURRENT"
      register: quorate_data
      loop: "{{ [] if quorate_own_data.stat.exists | default(true) else quorate_servers | difference([quorate_first]) }}"
      delegate_to: "{{ item }}"

    - name: The first node has lost its data
      ansible.builtin.fail:
        msg: >-
          {{ quorate_first }} has no data but {{ with_data | join(', ') }} has: starting it would begin a second cluster.
          To let {{ quorate_first }} join the cluster that is there, run again with -e quorate_first={{ with_data | first }}.
      when: with_data | length > 0
      vars:
        with_data: "{{ quorate_data.results | default([]) | selectattr('stat.exists') | map(attribute='item') | sort }}"

- name: Configuration
  ansible.builtin.import_tasks: configure.yml
  vars:
    quorate_bootstraps: "{{ not quorate_own_data.stat.exists | default(true) }}"

- name: A gateway keeps no admin token
  ansible.builtin.file:
    path: "{{ quorate_etc_dir }}/admin.token"
    state: absent
  when: not quorate_has_token
