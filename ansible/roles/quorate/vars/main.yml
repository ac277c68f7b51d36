# Values that the role derives. The variables to set are in defaults/main.yml.
quorate_etc_dir: "{{ '/etc/quorate' if quorate_package else quorate_dir ~ '/etc' }}"
quorate_data_dir: "{{ '/var/lib/quorate' if quorate_package else quorate_dir ~ '/data' }}"
quorate_programs_dir: "{{ '/usr/bin' if quorate_package else quorate_dir ~ '/bin' }}"
quorate_script: "{{ '/usr/local/sbin' if quorate_package else quorate_dir ~ '/bin' }}/quorate-node"
quorate_secret_mode: "{{ '0640' if quorate_package else '0600' }}"
# A gateway gets the admin token only while its version requires one.
quorate_has_token: "{{ quorate_role == 'server' or quorate_forwarding.rc | default(0) != 0 }}"

# Role defaults are not part of hostvars, so they are repeated here for other hosts.
quorate_nodes: >-
  {%- set nodes = {} -%}
  {%- for name in groups['quorate'] -%}
  {%-   set v = hostvars[name] -%}
  {%-   set host = v.quorate_host | default(v.ansible_host | default(name)) -%}
  {%-   set host = '[' ~ host ~ ']' if ':' in host else host -%}
  {%-   set _ = nodes.update({name: {
          'name': v.quorate_name | default(name),
          'role': v.quorate_role | default('server'),
          'region': v.quorate_region | default(''),
          'data_dir': '/var/lib/quorate' if v.quorate_package | default('') else v.quorate_dir | default('/opt/quorate') ~ '/data',
          'gateway': host ~ ':' ~ v.quorate_gateway_port | default(8080),
          'peer': host ~ ':' ~ v.quorate_peer_port | default(8082)}}) -%}
  {%- endfor -%}
  {{ nodes }}
quorate_servers: "{{ quorate_nodes | dict2items | selectattr('value.role', 'equalto', 'server') | map(attribute='key') | list }}"
quorate_balancer_hosts: >-
  {%- set hosts = [] -%}
  {%- for name in groups['quorate_balancers'] | default([]) -%}
  {%-   set _ = hosts.append(hostvars[name].quorate_host | default(hostvars[name].ansible_host | default(name))) -%}
  {%- endfor -%}
  {{ hosts }}

# While the CA is being replaced, nodes trust two.
quorate_trusted_cas: >-
  {{ query('ansible.builtin.file', *(['/ca.pem', '/next/ca.pem', '/previous-ca.pem'] | map('regex_replace', '^', quorate_secrets_dir) | select('file')))
     | sort | join(quorate_newline) }}
quorate_newline: "\n"

# The drain and lame-duck periods in seconds, with a margin.
quorate_stop_seconds: >-
  {%- set limits = (quorate_settings | combine(quorate_host_settings, recursive=true)).limits | default({}) -%}
  {%- set total = namespace(seconds=45) -%}
  {%- for number, unit in (limits.drain | default(quorate_drain_seconds ~ 's') ~ limits.lame_duck | default('10s'))
                          | regex_findall('([0-9.]+) *(ms|s|m|h|d)') -%}
  {%-   set total.seconds = total.seconds + number | float * {'ms': 0.001, 's': 1, 'm': 60, 'h': 3600, 'd': 86400}[unit] -%}
  {%- endfor -%}
  {{ total.seconds | int }}
