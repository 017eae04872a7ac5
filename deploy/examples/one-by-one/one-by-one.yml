# Runs a command on one host after the other, each time when that host can go down safely:
#   ansible-playbook -i h1,h2,h3 --become -e 'work="apt-get -y dist-upgrade"' one-by-one.yml
# The inventory has the names of the fleet. The play stops at the first error. That host stays marked as
# down, so no other one goes down either.
- hosts: all
  serial: 1
  gather_facts: false
  tasks:
    - name: Wait until this host can go down safely
      ansible.builtin.command: suffrage host down {{ inventory_hostname }} --wait 1h --reason ansible
    # For a reboot, use ansible.builtin.reboot here.
    - name: Do the work
      ansible.builtin.command: "{{ work }}"
    - name: Wait until this host is healthy again
      ansible.builtin.command: suffrage host up {{ inventory_hostname }}
