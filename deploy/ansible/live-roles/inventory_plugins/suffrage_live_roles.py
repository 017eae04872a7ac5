"""Derives an inventory from the earlier ones, in which the groups server and agent follow the live roles.

It exists only in memory. So all variables stay where they are, no secret is copied, and no later run can use old roles.
"""

import json
import os

from ansible import constants
from ansible.plugins.inventory import BaseInventoryPlugin

DOCUMENTATION = """
name: suffrage_live_roles
short_description: Puts each host into the group of its live role
description: Changes no group until before.yml has read the roles and refreshed the inventory.
"""


class InventoryModule(BaseInventoryPlugin):
    NAME = "suffrage_live_roles"

    def parse(self, inventory, loader, path, cache=True):
        super().parse(inventory, loader, path, cache)
        if "server" not in inventory.groups:
            return  # before.yml reports that
        # Each run of Ansible has its own such folder, and deletes it at the end.
        roles_file = os.path.join(constants.DEFAULT_LOCAL_TMP, "suffrage-roles.json")
        inventory.set_variable("all", "suffrage_roles_file", roles_file)
        for host in inventory.hosts.values():
            host.set_variable("suffrage_host", host.name)
        if not os.path.exists(roles_file):
            return
        with open(roles_file, encoding="utf-8") as file:
            roles = json.load(file)

        if "agent" not in inventory.groups:
            inventory.add_group("agent")
            for parent in inventory.groups["server"].parent_groups:
                inventory.add_child(parent.name, "agent")
        inventory.reconcile_inventory()  # settles the depth of each group, which ranks its variables
        for role in ("server", "agent"):
            empty_group(inventory.groups[role])
        for role in ("server", "agent"):
            for host in roles[role]:
                inventory.add_child(role, host)
        inventory.set_variable("all", "suffrage_roles", roles)


def empty_group(group):
    """Takes all hosts out of a group. Its child groups are detached, so they keep their hosts and variables."""
    hosts = list(group.get_hosts())
    for child in group.child_groups:
        child.parent_groups.remove(group)
    group.child_groups.clear()
    for host in hosts:
        group.add_host(host)  # remove_host ignores a host of a child group
        group.remove_host(host)
