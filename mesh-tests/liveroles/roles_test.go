package liveroles

import (
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/rollout"
	"suffrage/mesh-tests/part"
)

const (
	liveRoles = "h2 server, h3 server, h4 server, h1 agent, h5 agent"
	prepares  = "prepare h1, prepare h2, prepare h3, prepare h4"
	wholeRun  = "pause, " + prepares + ", resume"
)

// The variables of server and agent follow the role. All others stay, also those of a child group and those in a vault.
func TestAnsibleKeepsVariables(t *testing.T) {
	part.In(part.Ansible)
	r := newRig(t)
	r.put("password", "open")
	r.put("group_vars/k3s_cluster.yml", `
token: secret
shown: "{{ kind }} {{ place | default('-') }} {{ token }} {{ api_endpoint }} {{ group_names | join('+') }}"
extra_server_args: --node-ip {{ a_fact_to_come }}
agent_config_yaml: "node-ip: {{ a_fact_to_come }}"`)
	inline, err := r.command("ansible-vault", "encrypt_string", "--vault-password-file=password", "--name=token", "own").Output()
	r.must(err)
	r.put("host_vars/h4.yml", string(inline))
	r.must(r.command("ansible-vault", "encrypt", "--vault-password-file=password", "hosts.yml", "group_vars/k3s_cluster.yml").Run())
	r.want(outcome{changes: wholeRun, hosts: strings.Join([]string{
		"h2 server rack secret 127.0.0.2 k3s_cluster+rack+server",
		"h3 server rack secret 127.0.0.2 k3s_cluster+rack+server",
		"h4 server desk own 127.0.0.2 k3s_cluster+server",
		"h1 agent rack secret 127.0.0.2 agent+k3s_cluster+rack",
		"h5 agent - secret 127.0.0.2 agent+k3s_cluster",
	}, ", ")}, "--vault-password-file=password")
}

func TestAnsibleDerivesRoles(t *testing.T) {
	part.In(part.Ansible)
	t.Run("a sleeping host and an etcd-only voter", func(t *testing.T) {
		r := newRig(t)
		r.remove("h1")
		r.status.Hosts[1].Grade = fitness.EtcdOnly
		r.serveAPI("127.0.0.3")
		r.want(outcome{hosts: "h3 server, h4 server, h5 agent", changes: "pause, prepare h3, prepare h4, resume",
			says: "h1 was left out, because it is unreachable"})
	})
	t.Run("a limit, and a voter without Suffrage", func(t *testing.T) {
		r := newRig(t)
		r.remove("h2/suffrage")
		r.status.Quorum.Answering[0] = "node2-0123abcd"
		r.want(outcome{hosts: "h2 server, h3 server, h4 server", changes: "pause, prepare h3, prepare h4, resume"}, "--limit=server")
	})
	t.Run("check mode, and an INI file without agents", func(t *testing.T) {
		r := newRig(t)
		r.put("hosts.ini", "[server]\nh[1:4]\n[k3s_cluster:children]\nserver\n[k3s_cluster:vars]\nkind={{ group_names | join('+') }}\n"+
			"ansible_python_interpreter={{ ansible_playbook_python }}\n")
		r.options[2] = "hosts.ini"
		r.want(outcome{hosts: "h2 k3s_cluster+server, h3 k3s_cluster+server, h4 k3s_cluster+server, h1 agent+k3s_cluster"}, "--check")
	})
}

func TestAnsibleEndsOnlyItsPause(t *testing.T) {
	part.In(part.Ansible)
	t.Run("a failure, a repair and a complete run", func(t *testing.T) {
		r := newRig(t)
		r.want(outcome{fails: true, hosts: liveRoles, changes: "pause"}, "-e", "fails=h2")
		if pause := r.read("pause.json"); !strings.Contains(pause, "a K3s playbook is running or has failed") {
			t.Errorf("the pause is %s", pause)
		}
		healthy := r.status
		r.putJSON("repaired.json", healthy)
		r.silence("node2")
		r.serveAPI("127.0.0.3") // a silent voter is never the first server
		r.want(outcome{hosts: "h2 server", changes: "prepare h2", says: "The pause by ansible stays"}, "--limit=h2", "-e", "repairs=h2")
		r.status = healthy
		r.serveAPI("127.0.0.2")
		r.want(outcome{hosts: liveRoles, changes: wholeRun})
	})
	t.Run("a failure between imports", func(t *testing.T) {
		r := newRig(t)
		r.put("live-roles/all.yml", "[{import_playbook: before.yml}, {import_playbook: ../site.yml}, {import_playbook: after.yml}]")
		r.playbooks = []string{"live-roles/all.yml"}
		r.want(outcome{fails: true, hosts: liveRoles, changes: "pause", says: "A host has failed"}, "-e", "fails=h5")
	})
	t.Run("the owner has paused", func(t *testing.T) {
		r := newRig(t)
		r.putJSON("pause.json", membership.Say{Value: true, By: "ann"})
		r.want(outcome{hosts: liveRoles, changes: prepares, says: "The pause by ann stays"})
	})
	t.Run("the owner pauses meanwhile", func(t *testing.T) {
		newRig(t).want(outcome{hosts: liveRoles, changes: "pause, pause, " + prepares, says: "stays"}, "-e", "pauses=h2")
	})
	t.Run("a vote moves just before the pause", func(t *testing.T) {
		r := newRig(t)
		later := r.status
		later.Quorum.Answering = []string{"node1", "node2", "node3"}
		r.putJSON("status-after-pause.json", later)
		r.want(outcome{fails: true, changes: "pause", says: "The roles have changed"})
	})
}

// A refused run does not pause Suffrage, and the owner's playbook does not start.
func TestAnsibleRefuses(t *testing.T) {
	part.In(part.Ansible)
	for says, cause := range map[string]func(*rig){
		"Name an inventory with the group server": func(r *rig) { r.options = r.options[:3] },
		"Add: --forks=1":                         func(r *rig) { r.options = r.options[1:] },
		"before.yml did not run":                 func(r *rig) { r.playbooks = r.playbooks[2:] },
		"no K3s server with Suffrage answers":    func(r *rig) { r.remove("h2", "h3/suffrage", "h4") },
		"The roles cannot be read on h2: broken": func(r *rig) { r.put("suffrage", "#!/bin/sh\necho broken >&2; exit 1") },
		"The role of h5 cannot be read":          func(r *rig) { r.put("host_vars/h5.yml", "ansible_python_interpreter: /bin/false") },
		"health is quorum-lost":                  func(r *rig) { r.status.Health.State = fleet.HealthQuorumLost },
		"Operation op1 is open":                  func(r *rig) { r.status.Decision.Operation = &membership.Operation{ID: "op1"} },
		"node1 is joining etcd":                  func(r *rig) { r.status.Hosts[0].Role = "learner" },
		"node3 is in maintenance":                func(r *rig) { r.status.Downtime = &membership.Downtime{Host: "node3", Member: "3"} },
		"node3 votes, but no host":               func(r *rig) { r.remove("h3") },
		"node2 votes, but no host":               func(r *rig) { r.remove("h2" + datastore + "/member") },
		"h4 and h5 have the datastore":           func(r *rig) { r.putDatastore("h5", "node4") },
		"h3 votes but is fenced":                 func(r *rig) { r.put("h3"+fence, "") },
		"h1 is listed or installed as a server":  func(r *rig) { r.remove("h1/suffrage", "h1/rancher") },
		"h5 is listed or installed as a server":  func(r *rig) { r.putDatastore("h5", "node5") },
		"The voter h3 is not healthy":            func(r *rig) { r.silence("node3") },
		"at api_endpoint 127.0.0.1":              func(r *rig) { r.put("group_vars/k3s_cluster.yml", "api_endpoint: 127.0.0.1") },
		"only its listed role has node-ip":       func(r *rig) { r.put("host_vars/h4.yml", "extra_agent_args: --node-ip {{ a_fact }}") },
		"only its listed role has node-name":     func(r *rig) { r.put("host_vars/h1.yml", "server_config_yaml: 'node-name: node1'") },
		"No route to host": func(r *rig) {
			r.put("group_vars/agent.yml", "ansible_host: \"{{ inventory_hostname | replace('1', '9') }}\"")
		},
		"The voter h4 is not healthy": func(r *rig) {
			r.status.Decision.K3sProblems = []membership.HostProblem{{Host: "node4", Degrades: true, Text: "its token is wrong"}}
		},
		"No voter with Suffrage and an API server answers": func(r *rig) {
			r.status.Hosts[1].Grade, r.status.Hosts[2].Grade = fitness.EtcdOnly, fitness.EtcdOnly
			r.silence("node4")
		},
		"health is degraded": func(r *rig) {
			r.status.Health.State, r.status.Mode = fleet.HealthDegraded, membership.UnknownMode
		},
		"A rollout is running": func(r *rig) {
			r.putJSON("rollout.json", rollout.Rollout{State: rollout.Running})
		},
		"at api_endpoint 127.0.0.2": func(r *rig) { r.serve("127.0.0.2", "/v2/") }, // an agent's registry
	} {
		t.Run(says, func(t *testing.T) {
			r := newRig(t)
			cause(r)
			r.want(outcome{fails: true, says: says})
		})
	}
}
