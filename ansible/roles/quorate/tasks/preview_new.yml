---
# With --check, a new host lacks the files that the other tasks build on.
- name: Look for an earlier installation
  ansible.builtin.stat:
    path: "{{ quorate_last_file }}"
    get_checksum: false
  register: quorate_earlier

- name: A real run would set up the host
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} is new. It would get {{ quorate_new_files }}."
  changed_when: true
  when: not quorate_earlier.stat.exists

- name: Nothing else can be compared
  ansible.builtin.meta: end_host
  when: not quorate_earlier.stat.exists | default(true)
