---
# The key is made on the node and stays there; the request goes to the authority, the certificate back.
- name: "Key ({{ quorate_certificate }})"
  ansible.builtin.command:
    argv: [openssl, genpkey, -algorithm, EC, -pkeyopt, "ec_paramgen_curve:P-256", -out, "{{ quorate_certificate_dir }}/{{ quorate_certificate }}.key"]
    creates: "{{ omit if quorate_new_keys | default(false) else quorate_certificate_dir ~ '/' ~ quorate_certificate ~ '.key' }}"

- name: "Public key ({{ quorate_certificate }})"
  ansible.builtin.command:
    argv: [openssl, pkey, -in, "{{ quorate_certificate_dir }}/{{ quorate_certificate }}.key", -pubout]
  register: quorate_public_key
  changed_when: false
  check_mode: false

- name: "Sign ({{ quorate_certificate }})"
  ansible.builtin.command:
    argv:
      - "{{ role_path }}/files/authority"
      - "{{ 'due' if ansible_check_mode else 'sign' }}"
      - "{{ quorate_secrets_dir }}"
      - "{{ inventory_hostname }}.{{ quorate_certificate }}"
      - "{{ quorate_certificate_subject }}"
      - >-
        {{ quorate_certificate_names | map('regex_replace', '^(?!DNS:)(?=[0-9.]+$|.*:)', 'IP:')
           | map('regex_replace', '^(?!IP:|DNS:)', 'DNS:') | unique | join(',') }}
      - "{{ quorate_certificate_days }}"
    stdin: "{{ quorate_public_key.stdout }}"
  register: quorate_signed
  changed_when: quorate_signed.stdout in ['made', 'due']
  check_mode: false
  delegate_to: localhost
  become: false

- name: "Certificate ({{ quorate_certificate }})"
  ansible.builtin.copy:
    src: "{{ quorate_secrets_dir }}/{{ inventory_hostname }}.{{ quorate_certificate }}.pem"
    dest: "{{ quorate_certificate_dir }}/{{ quorate_certificate }}.{{ quorate_certificate_suffix | default('pem') }}"
    mode: "0644"
  when: quorate_signed.stdout != 'due'
