- name: Stand in for the owner's playbook
  hosts: k3s_cluster
  gather_facts: false
  tasks:
    - name: Show what the host gets
      ansible.builtin.debug:
        msg: "<{{ inventory_hostname }} {{ shown | default(kind) }}>"
      failed_when: inventory_hostname == fails | default('')

    - name: Pause as the owner
      ansible.builtin.command: suffrage pause --by ansible --reason rack
      when: inventory_hostname == pauses | default('')

    - name: Repair a voter
      ansible.builtin.command: mv repaired.json status.json chdir={{ playbook_dir }}
      when: inventory_hostname == repairs | default('')
