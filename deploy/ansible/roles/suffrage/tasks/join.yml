- name: Join with a code that no log shows
  block:
    - name: Get a code
      ansible.builtin.command: suffrage host invite -o json
      delegate_to: "{{ suffrage_admin }}"
      vars:
        ansible_host: "{{ suffrage_ansible_host | default(inventory_hostname) }}"
      changed_when: true
      no_log: true
      register: suffrage_invite

    - name: Run join
      ansible.builtin.command:
        argv:
          - suffrage
          - join
          - "{{ (suffrage_invite.stdout | from_json).authority }}"
          - "{{ (suffrage_invite.stdout | from_json).code }}"
          - --for-k3s={{ suffrage_for_k3s | bool }}
          - --address={{ suffrage_address | default('') }}
      changed_when: true
      no_log: true
  rescue:
    - name: Show the error without the code
      ansible.builtin.fail:
        msg: "{{ (ansible_failed_result.stderr | default(ansible_failed_result.msg, true)) | regex_replace('[a-z2-7]{56}', 'CODE') }}"
