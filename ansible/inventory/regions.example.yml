# Three regions, each with a server, a gateway and a load balancer. The nodes run from the Debian package under systemd.
# Copy this file, change the host names, and run: ansible-playbook -i FILE site.yml
all:
  vars:
    # The CA's key, the admin token and the master key. Back this directory up.
    quorate_secrets_dir: "{{ lookup('env', 'HOME') }}/quorate-secrets"
  children:
    quorate:
      vars:
        ansible_become: true
        quorate_package: "{{ playbook_dir }}/../build/package/quorate_0.9.0~dev+deb12_amd64.deb"
        quorate_raft_preset: wan
        quorate_metrics_port: 8083
        quorate_settings:
          public_url: https://llm.example.com
          records: {size: 20GiB, keep: 14d}
      hosts:
        eu1: {ansible_host: 192.0.2.11, quorate_region: eu}
        us1: {ansible_host: 198.51.100.11, quorate_region: us}
        ap1: {ansible_host: 203.0.113.11, quorate_region: ap}
        eu-gw1: {ansible_host: 192.0.2.21, quorate_region: eu, quorate_role: gateway}
        us-gw1: {ansible_host: 198.51.100.21, quorate_region: us, quorate_role: gateway}
        ap-gw1: {ansible_host: 203.0.113.21, quorate_region: ap, quorate_role: gateway}
    quorate_balancers:
      vars:
        ansible_become: true
        quorate_balancer_names: [llm.example.com]
      hosts:
        eu-lb: {ansible_host: 192.0.2.10, quorate_region: eu}
        us-lb: {ansible_host: 198.51.100.10, quorate_region: us}
        ap-lb: {ansible_host: 203.0.113.10, quorate_region: ap}
