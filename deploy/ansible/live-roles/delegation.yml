# In a delegated task, inventory_hostname names the host that delegates. An ansible_host that is made of it would lead back there.
# The inventory plugin gives each host its own name as suffrage_host.
suffrage_target: "{{ suffrage_host | default(inventory_hostname) }}"
ansible_host: "{{ hostvars[suffrage_target].ansible_host | default(suffrage_target) }}"
