- name: Copy the package
  ansible.builtin.copy:
    src: "{{ suffrage_package }}"
    dest: /var/cache/suffrage{{ suffrage_package | splitext | last }}
    mode: "0644"
  register: suffrage_copy

# The .deb recommends it, but Ansible cannot read a recommendation with a version.
- name: Install polkit, with which the agent starts and stops etcd
  ansible.builtin.apt:
    name: polkitd
  when: suffrage_flavour == 'etcd' and suffrage_package is not search('[.]rpm$') and not (ansible_check_mode and suffrage_copy is changed)

# An upgrade restarts the agent and the controller, so one host goes at a time.
- name: Install the .deb
  ansible.builtin.apt:
    deb: /var/cache/suffrage.deb
  throttle: 1
  when: suffrage_package is not search('[.]rpm$') and not (ansible_check_mode and suffrage_copy is changed)

- name: Install the .rpm
  ansible.builtin.dnf:
    name: /var/cache/suffrage.rpm
    disable_gpg_check: true  # make release does not sign it
  throttle: 1
  when: suffrage_package is search('[.]rpm$') and not (ansible_check_mode and suffrage_copy is changed)
