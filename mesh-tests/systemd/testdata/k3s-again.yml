# What an owner's K3s playbook does at each run, after K3s's installer: it writes the settings for
# the host's first role, and restarts that role's unit.
- hosts: h1,h4
  gather_facts: false
  tasks:
    - ansible.builtin.copy:
        dest: /etc/rancher/k3s/config.yaml
        content: "node-ip: {{ address }}\ntoken: secret\ncluster-init: true\n"
      when: inventory_hostname == 'h1'
    - ansible.builtin.systemd:
        name: "{{ 'k3s' if inventory_hostname == 'h1' else 'k3s-agent' }}"
        daemon_reload: true
        enabled: true
        state: restarted
