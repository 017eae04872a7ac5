# Check mode does not install the package, and an older program may lack --dry-run.
- name: Run config set  # noqa: run-once[task]
  ansible.builtin.command:
    argv: "{{ ['suffrage', 'config', 'set', '-o', 'json', '--by', 'ansible'] + (['--dry-run'] if ansible_check_mode else [])
      + ['--'] + suffrage_pairs }}"
  vars:
    suffrage_pairs: "{{ suffrage_settings.items() | map('map', 'string') | map('list') | flatten }}"
    ansible_host: "{{ suffrage_ansible_host | default(inventory_hostname) }}"
  delegate_to: "{{ suffrage_admin }}"
  run_once: true
  when: suffrage_has_fleet and not (ansible_check_mode and hostvars[suffrage_admin].suffrage_copy.changed | default(false))
  check_mode: false
  register: suffrage_set
  until: suffrage_set is succeeded  # etcd may be electing
  changed_when: suffrage_set.rc == 0 and (suffrage_set.stdout | from_json).changed

- name: Say when they apply  # noqa: run-once[task] no-handler
  ansible.builtin.debug:
    msg: "Most settings apply within a minute. To see whether one needs a restart, run on a voter: sudo suffrage config show"
  run_once: true
  when: suffrage_set is changed
