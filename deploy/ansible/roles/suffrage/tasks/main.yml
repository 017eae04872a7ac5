# Each delegated task sets ansible_host. One that is made of inventory_hostname would lead to the host that delegates.
- name: Note where Ansible reaches each host  # noqa: run-once[task]
  ansible.builtin.set_fact:
    suffrage_ansible_host: "{{ hostvars[item].ansible_host | default(item) }}"
  loop: "{{ suffrage_all }}"
  delegate_to: "{{ item }}"
  delegate_facts: true
  run_once: true

# This asks all hosts, also those that --limit or serial leave out. It changes nothing, and works
# without the package.
- name: Look for an existing fleet  # noqa: run-once[task]
  ansible.builtin.shell: |
    state=new
    for file in /etc/suffrage/host.crt /etc/suffrage/roster.yaml /var/lib/suffrage/fleet/hosts.signed /var/lib/suffrage/etcd; do
      if [ -e $file ]; then state=partial; fi
    done
    if [ $state = partial ] && systemctl is-enabled --quiet suffrage-agent; then
      if [ -e /var/lib/suffrage/fence.json ]; then state=standby; else state=voter; fi
    fi
    echo $state
  loop: "{{ suffrage_all }}"
  delegate_to: "{{ item }}"
  vars:
    ansible_host: "{{ suffrage_ansible_host | default(inventory_hostname) }}"
  run_once: true
  check_mode: false
  changed_when: false
  ignore_unreachable: true
  ignore_errors: true  # else run_once ends the play at an unreachable host
  register: suffrage_probe

- name: Decide whether the fleet is new  # noqa: run-once[task]
  ansible.builtin.set_fact:
    suffrage_states: "{{ suffrage_answers | items2dict(key_name='item', value_name='stdout') }}"
    suffrage_silent: "{{ suffrage_all | reject('in', suffrage_answers | map(attribute='item') | list) }}"
    # Any silent host could be the last one of an existing fleet. On a partial first host init
    # continues, or refuses by itself.
    suffrage_founds: "{{ suffrage_answers | length == suffrage_all | length and suffrage_used in [{}, {suffrage_first: 'partial'}] }}"
    # This voter invites the others, and changes marks and settings.
    suffrage_admin: "{{ suffrage_answers | selectattr('stdout', 'eq', 'voter') | map(attribute='item') | first | default(suffrage_first) }}"
  vars:
    suffrage_answers: "{{ suffrage_probe.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 0) }}"
    suffrage_used: "{{ suffrage_answers | rejectattr('stdout', 'eq', 'new') | list | items2dict(key_name='item', value_name='stdout') }}"
  run_once: true

- name: Refuse to start a second fleet
  ansible.builtin.fail:
    msg: "Nothing was changed: {{ suffrage_refusal | trim }}"
  when: suffrage_refusal | default('', true) | trim != ''
  vars:
    suffrage_strangers: "{{ ([inventory_hostname] + suffrage_first_voters) | reject('in', suffrage_all) | unique }}"
    suffrage_left_out: "{{ suffrage_first_voters | reject('in', ansible_play_batch) }}"
    suffrage_refusal: >-
      {% if inventory_hostname not in suffrage_all or suffrage_strangers and 'voter' not in suffrage_states.values() %}
      add {{ suffrage_strangers | join(', ') }} to the group {{ suffrage_group }}.
      {% elif inventory_hostname in suffrage_silent %}
      {{ inventory_hostname }} does not answer. Check that Ansible can become root there.
      {% elif not suffrage_first_voters %}
      suffrage_first_voters is empty. Name the hosts that vote at the start.
      {% elif 'voter' in suffrage_states.values() %}
      {% elif suffrage_silent %}
      no voter answers, and {{ suffrage_silent | join(', ') }} could have a fleet already. Run this again when all hosts answer.
      {% elif not suffrage_founds %}
      some hosts are in a fleet, but no voter has suffrage-agent enabled: {{ suffrage_states | to_json }}. See docs/5-trouble/recovery.md.
      {% elif suffrage_left_out %}
      a new fleet needs {{ suffrage_left_out | join(', ') }} too. Run this without --limit and serial.
      {% endif %}

- name: Install the package
  ansible.builtin.import_tasks: package.yml

- name: Start the fleet
  ansible.builtin.include_tasks: init.yml
  when: suffrage_founds and not ansible_check_mode

# With Suffrage's etcd, the hosts that join first get the votes.
- name: Join the first voters
  ansible.builtin.include_tasks: join.yml
  when: suffrage_joins and inventory_hostname in suffrage_first_voters and not ansible_check_mode

# This fails while a first voter is missing, so that no other host takes its vote.
- name: Read the marks from etcd  # noqa: run-once[task]
  ansible.builtin.command: suffrage host list -o json
  delegate_to: "{{ suffrage_admin }}"
  vars:
    ansible_host: "{{ suffrage_ansible_host | default(inventory_hostname) }}"
  run_once: true
  when: suffrage_has_fleet
  check_mode: false
  changed_when: false
  register: suffrage_list
  until: suffrage_list is succeeded

- name: Join the other hosts
  ansible.builtin.include_tasks: join.yml
  when: suffrage_joins and inventory_hostname not in suffrage_first_voters and not ansible_check_mode

- name: Set the fleet's settings
  ansible.builtin.import_tasks: settings.yml
  when: suffrage_settings | length > 0

- name: Check and mark the host
  ansible.builtin.import_tasks: marks.yml
