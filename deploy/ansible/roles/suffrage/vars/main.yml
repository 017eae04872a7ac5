# Ansible evaluates these at each use, so they can depend on the results of tasks.
suffrage_all: "{{ groups[suffrage_group] | default([]) }}"
suffrage_first: "{{ suffrage_first_voters | first | default('') }}"
suffrage_joins: "{{ suffrage_states[inventory_hostname] in ['new', 'partial']
  and not (suffrage_founds and inventory_hostname == suffrage_first) }}"

# Check mode cannot ask a fleet that does not exist yet, or a host that has not joined.
suffrage_has_fleet: "{{ not (ansible_check_mode and suffrage_founds) }}"
suffrage_in_fleet: "{{ suffrage_has_fleet and not (ansible_check_mode and suffrage_joins) }}"

# The host's name in the fleet may differ from that in the inventory.
suffrage_name: "{{ (suffrage_check.stdout | from_json).host }}"
suffrage_mark: "{{ suffrage_list.stdout | from_json | selectattr('host', 'eq', suffrage_name) | map(attribute='mark') | first | default({}) }}"
suffrage_mark_holds:
  eligible: "{{ suffrage_mark.eligible.value | default(false) }}"
  ineligible: "{{ not suffrage_mark.eligible.value | default(true) }}"
  pin: "{{ suffrage_mark.pinned.value | default(false) }}"
  unpin: "{{ not suffrage_mark.pinned.value | default(false) }}"
  witness: "{{ suffrage_mark.witness.value | default(false) }}"
  unwitness: "{{ not suffrage_mark.witness.value | default(false) }}"
suffrage_missing_marks: "{{ suffrage_marks | reject('in', suffrage_mark_holds | dict2items | selectattr('value') | map(attribute='key') | list)
  if suffrage_in_fleet else suffrage_marks }}"
