# Runs before your K3s playbook, in the same command. See docs/2-install/ansible.md.
- name: Derive the inventory from the live roles  # noqa: run-once[play]
  hosts: all
  gather_facts: false
  become: true
  run_once: true
  any_errors_fatal: true
  check_mode: false
  tags: always
  vars_files: [delegation.yml]
  vars:
    suffrage_admins: "{{ suffrage_probes.results | selectattr('stdout_lines', 'defined')
      | selectattr('stdout_lines', 'superset', ['suffrage', 'datastore']) | map(attribute='item') | list }}"
  tasks:
    - name: Require the derived inventory
      ansible.builtin.fail:
        msg: "Name an inventory with the group server, and after it: -i {{ playbook_dir }}/inventory.yml"
      when: suffrage_roles_file is undefined

    - name: Require one host at a time
      ansible.builtin.fail:
        msg: "The playbook could restart several servers together, and etcd would lose its quorum. Add: --forks=1"
      when: ansible_forks != 1

    # This also asks the hosts that --limit leaves out.
    - name: Look for Suffrage, its fence and a datastore
      ansible.builtin.shell: |
        etcd={{ hostvars[item].k3s_server_location | default('/var/lib/rancher/k3s') | quote }}/server/db/etcd
        if [ -d /var/lib/suffrage/fleet ]; then echo suffrage; fi
        if [ -e /var/lib/suffrage/fence.json ]; then echo fenced; fi
        if [ -d "$etcd/member/wal" ] && [ ! -e "$etcd/tombstone" ]; then echo datastore; echo "member=$(cat "$etcd/name")"; fi
      loop: "{{ (groups.server + groups.agent | default([])) | unique }}"
      delegate_to: "{{ item }}"
      changed_when: false
      ignore_unreachable: true
      ignore_errors: true  # else run_once ends the play at an unreachable host
      register: suffrage_probes

    - name: Require a server with Suffrage
      ansible.builtin.fail:
        msg: >-
          The roles cannot be read, because no K3s server with Suffrage answers. Check that Ansible can become root on the servers.
          If Suffrage is not installed yet, run your playbook alone.
      when: suffrage_admins | length == 0

    - name: Read the roles
      suffrage_roles:
        probes: "{{ suffrage_probes.results }}"
      delegate_to: "{{ suffrage_admins[0] }}"

    - name: Move the hosts to the groups of their roles
      ansible.builtin.meta: refresh_inventory

# All checks come before the pause too. So a refused run undoes no operation, and leaves Suffrage free to repair the fleet.
- name: Pause Suffrage  # noqa: run-once[play]
  hosts: all
  gather_facts: false
  become: true
  run_once: true
  any_errors_fatal: true
  tags: always
  vars_files: [delegation.yml]
  vars:
    suffrage_reason: a K3s playbook is running or has failed; a complete run ends this pause
  tasks:
    - name: Show the roles
      ansible.builtin.debug:
        msg: "servers: {{ suffrage_roles.server | join(', ') }}; agents: {{ suffrage_roles.agent | join(', ') }}"

    # api_endpoint may need these facts. This also proves that a host's new group has left it reachable.
    - name: Gather the addresses of the first server and of the moved hosts
      ansible.builtin.setup:
        gather_subset: ["!all", "!min", platform, network]
      loop: "{{ (groups.server[:1] + suffrage_roles.moved | list) | unique }}"
      delegate_to: "{{ item }}"
      delegate_facts: true

    - name: Check the voters
      suffrage_roles:
        restarts: "{{ ansible_play_hosts_all }}"
      delegate_to: "{{ suffrage_roles.admin }}"
      check_mode: false
      register: suffrage_before

    # A request finds a former server under any name. An open port proves nothing: with embedded-registry an agent has it too.
    - name: Check that api_endpoint leads to a server
      when: hostvars[groups.server[0]].api_endpoint is defined
      vars:
        suffrage_endpoint: "{{ hostvars[groups.server[0]].api_endpoint }}"
        suffrage_port: "{{ hostvars[groups.server[0]].api_port | default(6443) }}"
      block:
        - name: Ask api_endpoint for K3s's public CA certificate
          ansible.builtin.uri:
            url: "https://{{ '[%s]' % suffrage_endpoint.strip('[]') if ':' in suffrage_endpoint else suffrage_endpoint
              }}:{{ suffrage_port }}/cacerts"
            validate_certs: false
            use_proxy: false
            use_netrc: false
          delegate_to: "{{ groups.server[0] }}"
          check_mode: false
          failed_when: false
          register: suffrage_answer

        - name: Require a server at api_endpoint
          ansible.builtin.fail:
            msg: >-
              No K3s server answers {{ groups.server[0] }} at api_endpoint {{ suffrage_endpoint }}: {{ suffrage_answer.msg }}.
              If that is a former server, set api_endpoint to the virtual IP, or derive it from groups['server'][0].
          when: suffrage_answer.status | default(0) != 200

    # The owner's pause stays as it is. Only a run on all hosts takes over the pause of a failed run.
    - name: Pause Suffrage
      ansible.builtin.command: suffrage pause --by ansible --reason {{ suffrage_reason | quote }} -o json
      delegate_to: "{{ suffrage_roles.admin }}"
      when: suffrage_before.pause == {} or (suffrage_before.pause.reason | default('') == suffrage_reason
        and ansible_play_hosts_all is superset(groups.server + groups.agent))
      changed_when: true
      register: suffrage_paused

    - name: Check the voters and read the roles again
      suffrage_roles:
        restarts: "{{ ansible_play_hosts_all }}"
      delegate_to: "{{ suffrage_roles.admin }}"
      check_mode: false
