# An owner's playbook that knows nothing of Suffrage. TestPlaybookFleet changes a copy as deploy/examples/playbook/README.md says.
- name: Begin
  hosts: h1
  gather_facts: false
  tags: [take]
  tasks:
    - name: Write the script for the Lease
      ansible.builtin.template: {src: fleet-lease, dest: /usr/local/bin/, mode: "0755"}
    - name: Take the Lease
      ansible.builtin.command: fleet-lease take
      register: lease
      until: lease is success
      retries: 100

- name: Run K3s in Docker
  hosts: laptops
  gather_facts: false
  serial: 1
  environment: {DOCKER_HOST: "unix:///run/lab-docker.sock"}
  tasks:
    - name: Write the project
      ansible.builtin.template: {src: "{{ item.key }}", dest: "{{ project }}/{{ item.value }}", mode: "0755"}
      with_dict: {compose.yaml: compose.yaml, entry.sh: entry.sh, env: .env}
    - name: Start the profile of the role
      ansible.builtin.command: {cmd: docker compose up -d --remove-orphans, chdir: "{{ project }}"}
    - name: Wait for K3s
      ansible.builtin.shell:
        cmd: timeout 300 sh -c "until docker compose logs {{ k3s_role }} | grep -E 'apiserver is ready|agent is up'; do sleep 2; done"
        chdir: "{{ project }}"

- name: Run K3s under systemd
  hosts: native
  gather_facts: false
  serial: 1
  vars:
    units: {server: k3s, agent: k3s-agent}
  tasks:
    - name: Write the role
      ansible.builtin.copy: {content: "{{ k3s_role }}", dest: /etc/rancher/k3s/role, mode: "0644"}
    - name: Write the settings
      ansible.builtin.template: {src: settings.yaml, dest: "/etc/rancher/k3s/{{ item }}.yaml", mode: "0600"}
      loop: [server, agent]
    - name: Write the units
      ansible.builtin.template: {src: k3s.service, dest: "/etc/systemd/system/{{ units[item] }}.service", mode: "0644"}
      loop: [server, agent]
    - name: Restart the unit of the role, and stop the other one
      ansible.builtin.systemd:
        name: "{{ units[item] }}"
        state: "{{ 'restarted' if item == k3s_role else 'stopped' }}"
        enabled: true
        daemon_reload: true
      loop: [server, agent]

- name: End
  hosts: h1
  gather_facts: false
  tags: [release]
  tasks:
    - name: Release the Lease
      ansible.builtin.command: fleet-lease release
      register: lease
      until: lease is success
