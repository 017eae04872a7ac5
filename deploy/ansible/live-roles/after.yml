# Runs after your K3s playbook, in the same command as before.yml. See docs/2-install/ansible.md.
- name: Resume Suffrage
  hosts: all
  order: sorted
  gather_facts: false
  become: true
  any_errors_fatal: true
  tags: always
  vars_files: [delegation.yml]
  tasks:
    # After a failure Ansible starts no further playbook. But it goes on inside one that imports this file.
    - name: Require a run without a failure
      ansible.builtin.fail:
        msg: A host has failed, or before.yml did not run. Any pause stays. Run the whole command again.
      when: suffrage_paused is undefined or ansible_play_hosts | length != ansible_play_hosts_all | length

    # K3s's installer has rewritten the unit from which Suffrage makes that of the other role.
    - name: Prepare the host for its other role
      ansible.builtin.command: suffrage standby prepare -o json
      when: inventory_hostname in suffrage_roles.joined and not ansible_check_mode
      register: suffrage_prepared
      changed_when: suffrage_prepared.rc == 0 and (suffrage_prepared.stdout | from_json).did | length > 0

    - name: End the pause of this run  # noqa: run-once[task]
      run_once: true
      delegate_to: "{{ suffrage_roles.admin }}"
      when: not ansible_check_mode
      block:
        - name: Wait until the voters are healthy
          suffrage_roles:
            restarts: []
          register: suffrage_after
          until: suffrage_after is succeeded
          retries: 24

        # Whoever has paused during the run has replaced its pause.
        - name: Resume Suffrage
          ansible.builtin.command: suffrage resume --by ansible
          when: suffrage_paused is not skipped and suffrage_after.pause == (suffrage_paused.stdout | from_json).paused
          changed_when: true
          register: suffrage_resumed

        - name: Name a pause that stays
          ansible.builtin.debug:
            msg: "The pause by {{ suffrage_after.pause.by }} stays. To end it, run on {{ suffrage_roles.admin }}: sudo suffrage resume"
          when: suffrage_resumed is skipped and suffrage_after.pause != {}

    - name: Name the hosts that were left out
      ansible.builtin.debug:
        msg: "{{ inventory_hostname }} was left out, because it is
          {{ 'etcd-only' if inventory_hostname in suffrage_roles.etcd_only else 'unreachable' }}. Run the playbook again later."
      when: inventory_hostname in suffrage_roles.etcd_only + suffrage_roles.unreachable
