"""Reads Suffrage's status on the task's host, and fails unless a K3s playbook may run. It changes no host.

With probes, it derives the roles from these results of before.yml, and stores them for the inventory plugin.
With restarts, it checks that the roles still hold, and that these hosts may restart one by one.
"""

import json
import re

from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase

# Without one of these settings, K3s would come back as another Node or with another address.
IDENTITY_FLAGS = ("node-name", "with-node-id", "node-ip", "data-dir")


class Refusal(Exception):
    """A reason not to run the playbook, with the next step."""


class ActionModule(ActionBase):
    _VALID_ARGS = frozenset(("probes", "restarts"))

    def run(self, tmp=None, task_vars=None):
        result = super().run(tmp, task_vars)
        args, hostvars = self._task.args, task_vars["hostvars"]
        try:
            status = self.query(task_vars, "status")
            check_fleet(status)
            if "probes" in args:
                roles = derive_roles(status, args["probes"], task_vars["groups"]["server"], hostvars)
                with open(task_vars["suffrage_roles_file"], "w", encoding="utf-8") as file:
                    json.dump(roles, file)
            else:
                check_rollout(self.query(task_vars, "rollout", "status"))
                check_restarts(status, task_vars["suffrage_roles"], args["restarts"])
                check_identities(task_vars["suffrage_roles"], args["restarts"], hostvars)
        except Refusal as refusal:
            return dict(result, failed=True, msg=str(refusal))
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        pause = status.get("paused", {})
        return dict(result, changed=False, pause=pause if pause.get("value") else {})

    def query(self, task_vars, *command):
        """Returns a command's JSON. It ignores the exit code, which is also 1 for a stopped rollout."""
        done = self._execute_module("ansible.legacy.command", {"argv": ["suffrage", *command, "-o", "json"]}, task_vars=task_vars)
        try:
            return json.loads(done.get("stdout", ""))
        except ValueError:
            raise Refusal(f"The roles cannot be read on {self._task.delegate_to}: {done.get('stderr') or done.get('msg')}. "
                          f"Run there: sudo suffrage {' '.join(command)}") from None


def check_fleet(status):
    """Refuses while the roles are unknown, or about to change."""
    run = f"On {status['host']}, run: sudo suffrage"
    health, operation = status["health"]["state"], status["decision"].get("operation")
    if health not in ("healthy", "degraded", "no-controller", "at-risk") or status["mode"] == "unknown":
        raise Refusal(f"The roles cannot be read, because the fleet's health is {health}. {run} status")
    if operation:
        raise Refusal(f"Operation {operation['id']} is open. Wait until it has ended. {run} operations show {operation['id']}")
    for host in status["hosts"]:
        if host["role"] == "learner":
            raise Refusal(f"{host['host']} is joining etcd. Wait until it votes. {run} status")
    down = status.get("downtime", {})
    if down.get("member"):
        raise Refusal(f"The voter {down['host']} is in maintenance. Finish that first. {run} host up {down['host']}")


def check_rollout(rollout):
    if rollout and rollout["state"] == "running":
        raise Refusal("A rollout is running. Wait until it has ended. On a voter, run: sudo suffrage rollout status")


def silent_voters(status):
    return [silence["voter"] for silence in status["quorum"]["silent"] or []]


def all_voters(status):
    return status["quorum"]["answering"] + silent_voters(status)


def etcd_only_voters(status):
    return [host["host"] for host in status["hosts"] if host.get("grade") == "etcd-only" and host["host"] in all_voters(status)]


def match_voters(status, found):
    """Returns the inventory's name of each voter. K3s names a member after its Node, with a random suffix."""
    voters = {}
    for voter in all_voters(status):
        member = re.compile(f"member={re.escape(voter)}(-[0-9a-f]{{8}})?")
        hosts = [host for host, lines in found.items() if any(map(member.fullmatch, lines))]
        if not hosts:
            raise Refusal(f"{voter} votes, but no host that answers has its datastore. Check that it is in the group server or agent, "
                          f"and that Ansible reaches it. On {status['host']}, run: sudo suffrage status")
        if len(hosts) > 1:
            raise Refusal(f"{' and '.join(hosts)} have the datastore of the voter {voter}. Keep only one of them in the inventory.")
        if "fenced" in found[hosts[0]]:
            raise Refusal(f"{hosts[0]} votes but is fenced, so its K3s would not start again. Run there: sudo suffrage status")
        voters[voter] = hosts[0]
    return voters


def derive_roles(status, probes, listed_servers, hostvars):
    """Returns the variable suffrage_roles. Hosts keep their order, so the first server changes as rarely as possible."""
    for probe in probes:
        if probe.get("rc") != 0 and not probe.get("unreachable"):
            raise Refusal(f"The role of {probe['item']} cannot be read: {probe.get('msg')}. Check that Ansible can become root there.")
    found = {probe["item"]: probe["stdout_lines"] for probe in probes if not probe.get("unreachable")}
    voters = match_voters(status, found)
    agents = [host for host in found if host not in voters.values()]
    for host in agents:
        if "fenced" not in found[host] and (host in listed_servers or "datastore" in found[host]):
            raise Refusal(f"{host} is listed or installed as a server, but has neither a vote nor Suffrage's fence. It could start a "
                          "second cluster. If it is new or reinstalled, move it to the group agent. Otherwise run there: "
                          "sudo suffrage standby check")

    # k3s-ansible waits until each of its servers has an API server.
    etcd_only = [voters[voter] for voter in etcd_only_voters(status)]
    silent = [voters[voter] for voter in silent_voters(status)]
    servers = sorted((host for host in found if host not in agents + etcd_only), key=lambda host: host in silent)
    joined = [host for host in servers + agents if "suffrage" in found[host]]
    if not joined or joined[0] in silent + agents:
        raise Refusal(f"No voter with Suffrage and an API server answers. On {status['host']}, run: sudo suffrage status")

    moved = {host: identity_flags(hostvars, host, "agent") for host in servers if host not in listed_servers}
    moved.update({host: identity_flags(hostvars, host, "server") for host in agents if host in listed_servers})
    unreachable = [probe["item"] for probe in probes if probe.get("unreachable")]
    return {"server": servers, "agent": agents, "etcd_only": etcd_only, "unreachable": unreachable,
            "voters": voters, "moved": moved, "joined": joined, "admin": joined[0]}


def check_restarts(status, roles, restarts):
    """While a voter is unhealthy, allows only a run that repairs it."""
    voters = roles["voters"]
    if set(all_voters(status)) != set(voters) or any(voters[voter] in roles["server"] for voter in etcd_only_voters(status)):
        raise Refusal("The roles have changed during this run. Run the playbook again.")
    unhealthy = {voters[voter]: "Its etcd does not answer" for voter in silent_voters(status)} or {
        voters[problem["host"]]: problem["text"]
        for problem in status["decision"].get("k3s_problems", []) if problem.get("degrades") and problem["host"] in voters}
    servers = [host for host in roles["server"] if host in restarts]
    if unhealthy and not (len(servers) == 1 and servers[0] in unhealthy):
        host, why = min(unhealthy.items())
        raise Refusal(f"The voter {host} is not healthy. {why}. Run there: sudo suffrage status. "
                      f"If your playbook repairs it, add: --limit {host}")


def identity_flags(hostvars, host, role):
    """Returns the IDENTITY_FLAGS that k3s-ansible's variables give a host in a role."""
    text = ""
    for name in (f"extra_{role}_args", f"{role}_config_yaml"):
        try:
            text += f"\n{hostvars[host].get(name, '')}"
        except AnsibleError:  # it needs facts that the playbook has yet to gather
            text += f"\n{hostvars.raw_get(host).get(name, '')}"
    return [flag for flag in IDENTITY_FLAGS if re.search(rf"(--|^ *){flag}\b", text, re.MULTILINE)]


def check_identities(roles, restarts, hostvars):
    for host, flags in roles["moved"].items():
        role = "server" if host in roles["server"] else "agent"
        lost = [flag for flag in flags if flag not in identity_flags(hostvars, host, role)]
        if lost and host in restarts:
            raise Refusal(f"{host} is a K3s {role} now, but only its listed role has {' and '.join(lost)}. "
                          f"Add that to its extra_{role}_args or {role}_config_yaml.")
