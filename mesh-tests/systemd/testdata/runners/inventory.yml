# The test adds mesh, the beginning of all addresses, and programs, the folder with the stand-in for K3s.
all:
  vars:
    first_server: "https://{{ mesh }}21:6443"
    api_server: "{{ first_server }}"
    max_pods: 110
    project: "/root/{{ inventory_hostname }}"
    extra_compose_files: []
  children:
    laptops:
      vars: {k3s_role: server, ansible_host: d1} # they share one Docker host
      hosts:
        l1: {address: "{{ mesh }}21"}
        l2: {address: "{{ mesh }}22"}
        l3: {address: "{{ mesh }}23"}
    native:
      vars: {k3s_role: agent}
      hosts:
        h1: {address: "{{ mesh }}11"}
