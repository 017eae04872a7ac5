# The fleet knows the host hN as nodeN.
k3s_cluster:
  children:
    server:
      children:
        rack:
          hosts: {h1: , h2: , h3: }
          vars: {place: rack}
      vars: {kind: server, place: anywhere}
    agent:
      hosts:
        h4: {place: desk}
        h5:
      vars: {kind: agent}
  vars:
    ansible_host: "{{ inventory_hostname }}"
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    api_endpoint: "127.0.0.{{ groups['server'][0][1:] }}"
