# The hosts file of TestRealK3sAnsible. It has no token, so the first server hands its own to the others.
k3s_cluster:
  children:
    server:
      hosts:
        h1: {ansible_host: 10.213.98.11}
        h2: {ansible_host: 10.213.98.12}
        h3: {ansible_host: 10.213.98.13}
    agent:
      hosts:
        h4: {ansible_host: 10.213.98.14}
        h5: {ansible_host: 10.213.98.15}
  vars:
    ansible_user: root
    k3s_version: unused
    airgap_dir: "{{ inventory_dir }}/airgap"
    kubeconfig: "{{ inventory_dir }}/kubeconfig"
    api_endpoint: "{{ hostvars[groups.server[0]].ansible_host }}"
    extra_server_args: --node-ip {{ ansible_host }} --disable-network-policy
    extra_agent_args: --node-ip {{ ansible_host }}
    server_config_yaml: |
      disable: [coredns, servicelb, traefik, local-storage, metrics-server]
