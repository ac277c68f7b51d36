# Three nodes on this machine, each with its own folder and ports. Both may be chosen:
#   ansible-playbook site.yml -e local_dir=/tmp/quorate -e local_port=9000
all:
  vars:
    local_dir: "{{ playbook_dir | dirname }}/run/ansible"
    local_port: 8080
    quorate_secrets_dir: "{{ local_dir }}/secrets"
  children:
    quorate:
      vars:
        ansible_connection: local
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_host: 127.0.0.1
        quorate_listen_host: 127.0.0.1
        quorate_dir: "{{ local_dir }}/{{ inventory_hostname }}"
      hosts:
        n1:
          quorate_region: eu-west
          quorate_gateway_port: "{{ local_port | int }}"
          quorate_admin_port: "{{ local_port | int + 1 }}"
          quorate_peer_port: "{{ local_port | int + 2 }}"
        n2:
          quorate_region: eu-west
          quorate_gateway_port: "{{ local_port | int + 10 }}"
          quorate_admin_port: "{{ local_port | int + 11 }}"
          quorate_peer_port: "{{ local_port | int + 12 }}"
        n3:
          quorate_region: us-east
          quorate_gateway_port: "{{ local_port | int + 20 }}"
          quorate_admin_port: "{{ local_port | int + 21 }}"
          quorate_peer_port: "{{ local_port | int + 22 }}"
