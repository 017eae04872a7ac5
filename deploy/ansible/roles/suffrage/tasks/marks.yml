- name: Run standby check
  ansible.builtin.command: suffrage standby check -o json
  when: suffrage_in_fleet and suffrage_marks | length > 0
  check_mode: false
  changed_when: false
  register: suffrage_check
  failed_when: suffrage_check.stdout | default('') == ''

- name: Make an eligible host ready for a vote
  when: suffrage_in_fleet and 'eligible' in suffrage_marks and suffrage_check.rc != 0
  block:
    # The check's help has the right value, and the file with the wrong one. The pattern matches
    # only config.yaml and the drop-ins that this one overrides. K3s would add this value to a
    # --node-ip in its unit, and not start. There the next task fails, and names the unit.
    - name: Set K3s's node-ip to the mesh address
      ansible.builtin.copy:
        content: "# Written by Ansible for Suffrage.\nnode-ip: {{ item[0] }}\n"
        dest: "{{ item[1] }}.d/90-suffrage-node-ip.yaml"
        mode: "0644"
      loop: "{{ (suffrage_check.stdout | from_json).checks | map(attribute='help', default='') | join('\n')
        | regex_findall(suffrage_node_ip_help, multiline=true) }}"
      vars:
        suffrage_node_ip_help: '^node-ip: ([^ ]+) in (/(?:(?![.]d/).)+)(?:[.]d/(?:[0-8][^/\n]*|90-suffrage-node-ip[.]yaml))?$'
      register: suffrage_node_ip

    # A new agent needs some seconds to compare clocks.
    - name: Wait until standby check passes
      ansible.builtin.command: suffrage standby check
      when: not (ansible_check_mode and suffrage_node_ip is changed)
      check_mode: false
      changed_when: false
      register: suffrage_ready
      until: suffrage_ready is succeeded
      retries: 6

- name: Set the marks
  ansible.builtin.command: suffrage host {{ item }} {{ suffrage_name | quote }} --by ansible
  loop: "{{ [] if ansible_check_mode or suffrage_marks == [] else suffrage_missing_marks }}"
  delegate_to: "{{ suffrage_admin }}"
  vars:
    ansible_host: "{{ suffrage_ansible_host | default(inventory_hostname) }}"
  changed_when: true
  register: suffrage_marked
  until: suffrage_marked is succeeded  # the voter may not know a new host yet

- name: Say what check mode leaves out
  ansible.builtin.debug:
    msg: "would run: suffrage {{ suffrage_commands | join(', suffrage ') }}"
  vars:
    suffrage_commands: "{{ ([] if suffrage_in_fleet else ['join' if suffrage_joins else 'init'])
      + ([] if suffrage_marks == [] else suffrage_missing_marks | map('regex_replace', '^', 'host ') | list) }}"
  when: ansible_check_mode and suffrage_commands | length > 0
  changed_when: true
