- name: Start the fleet on one host  # noqa: run-once[task]
  delegate_to: "{{ suffrage_first }}"
  vars:
    ansible_host: "{{ suffrage_ansible_host | default(inventory_hostname) }}"
  run_once: true
  block:
    - name: Ask what init would do
      ansible.builtin.command: suffrage init --dry-run
      when: suffrage_flavour == 'k3s' and suffrage_states[suffrage_first] == 'new'
      changed_when: false
      register: suffrage_preview

    - name: Refuse to start a separate etcd beside K3s
      ansible.builtin.fail:
        msg: No K3s server runs etcd on {{ suffrage_first }}. Start one there, or set suffrage_flavour to etcd.
      when: suffrage_preview is not skipped and 'permissions in Kubernetes' not in suffrage_preview.stdout

    # Its stdout has codes, so that never leaves the host.
    - name: Run init
      ansible.builtin.shell: >-
        suffrage init
        {% if suffrage_flavour == 'etcd' %} --voters {{ suffrage_first_voters | length }} {% endif %}
        --for-k3s={{ hostvars[suffrage_first].suffrage_for_k3s | default(false) | bool }}
        --address {{ hostvars[suffrage_first].suffrage_address | default('') | quote }}
        >/dev/null
      changed_when: true
