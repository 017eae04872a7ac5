# Name this file with the last -i. See docs/2-install/ansible.md.
plugin: suffrage_live_roles
