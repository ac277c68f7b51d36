---
- name: What is to be done
  ansible.builtin.command:
    argv: ["{{ quorate_script }}", plan]
  register: quorate_plan
  changed_when: false
  check_mode: false
  when: quorate_earlier.stat.exists | default(true)

- name: What a real run would do
  ansible.builtin.debug:
    msg: "{{ quorate_name }} would {{ quorate_plan.stdout | default('start') }}."
  changed_when: true
  when: ansible_check_mode and quorate_plan.stdout | default('start') in quorate_steps

- name: Do it and wait
  ansible.builtin.include_tasks: apply.yml
  when: not ansible_check_mode and quorate_plan.stdout in quorate_steps
