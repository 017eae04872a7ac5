# The settings of one host: agent, member and controller read this same file.
# Every key is here with its default; leave out what you do not change.
# Durations are a number and a unit: 250ms, 3s, 5m. Sizes are bytes.

# This host's name in the roster (with K3s: its node name). No default.
host: h1
# Holds host.key, roster.yaml, ca.crt and host.crt.
dir: /etc/suffrage
# Everything that is written goes under here.
data: /var/lib/suffrage
# Who runs etcd: etcd (members of Suffrage), or k3s. With k3s other defaults hold:
# heartbeat 500ms, election_timeout 5s (also of limits), session_ttl 25s,
# lease_store kubernetes, and etcd's ca, cert, key, member.data_dir and agent.dir
# under k3s.data_dir.
flavour: etcd

agent:
  # Address and port of the API and the pings; empty: the roster's for this host.
  listen: ""
  # /metrics, /livez, /readyz; plain HTTP, so keep it on loopback.
  metrics: 127.0.0.1:7401
  # Time between two samples of a signal, 10ms to 1m, equal on all hosts. A
  # window is 100 samples, and a plan needs two: 3s means ten minutes.
  period: 3s
  # When a ping counts as lost, at most 20 periods. Keep it well above a tenth of
  # the election timeout, or slow and lost look the same.
  ping_timeout: 2500ms
  # Where the disk probes write (below 3 MiB): on the datastore's filesystem, or
  # they measure another disk. Empty: agent under data.
  dir: ""
  # etcd's metrics page on this host. Where nothing listens it is a standby.
  member_metrics: http://127.0.0.1:2381/metrics
  # Hosts of one zone fail together (a room, a power strip). Empty: unknown.
  zone: ""
  # Tells whether peers are reached directly or through a relay.
  tailscale_socket: /var/run/tailscale/tailscaled.sock
  # What starts and stops this host's etcd server: suffrage-member.service, or the
  # path of a socket. Empty: this agent runs none, and refuses all orders.
  unit: ""

# The etcd server that `suffrage member` runs. Leave it out if you run etcd.
member:
  # Empty: host. It cannot change once the member exists.
  name: ""
  # Empty: etcd under data.
  data_dir: ""
  # Empty: https on the roster's address of this host, 2380 and 2379.
  listen_peer: ""
  listen_client: ""
  # Empty: what is listened on. The peer URL has to have the mesh address.
  advertise_peer: ""
  advertise_client: ""
  # Name and peer URL of every member; read once, by `cluster create`.
  initial_cluster: {}
  # Above the round trip to the slowest voter; 1ms to 10s.
  heartbeat: 100ms
  # At least 5 heartbeats, equal on all members. A voter is unfit above a tenth
  # of it, a candidate fit up to a twentieth.
  election_timeout: 1s
  # Metrics and health, plain HTTP.
  metrics: http://127.0.0.1:2381
  # Past this database size etcd refuses writes. It has to fit in memory.
  quota: 2147483648
  # Empty: ca.crt, host.crt and host.key under dir.
  ca: ""
  cert: ""
  key: ""

# How the controller and the commands reach etcd.
etcd:
  # Client URLs of the voters. Needed by the controller and most commands.
  endpoints: []
  # Empty with an https endpoint: ca.crt, host.crt and host.key under dir.
  ca: ""
  cert: ""
  key: ""
  # For all that is asked of one member in one look, 100ms to 1m.
  timeout: 2s

controller:
  # dry-run reports and changes nothing; active acts. `suffrage mode` says it for
  # all controllers while they run.
  mode: dry-run
  # /metrics, /livez, /readyz, /decision; plain HTTP, so keep it on loopback.
  metrics: 127.0.0.1:7402
  # The page in the browser.
  page:
    # An IP address and a port; empty: no page. On loopback it is plain HTTP, on any
    # other address mutual TLS with the keys of the roster.
    listen: 127.0.0.1:7403
    # Take the owner's words there (pin, eligible, pause, swap), under any name that is
    # typed: on loopback everybody on this host may say them.
    writes: false
  # Time between two rounds: one to twenty sample periods, at least 50ms.
  round: 3s
  # How long one agent may take. Too low, and a slow host seems away.
  host_timeout: 2s
  # How long leadership outlives its holder; at least four election timeouts, or
  # every election of etcd unseats the controller too.
  session_ttl: 15s
  # The number of voters: 3, 5, 7 or 9.
  target: 3
  # The most members at any time; above target, since a swap passes target+1.
  maximum: 6
  # How long a learner may take until it has caught up: longer than the datastore
  # takes to be copied to it. After any change of membership nothing is started for
  # this plus one window.
  stall_time: 5m
  # How long all voters, the newcomer among them, have to be well before the old
  # one goes.
  soak: 30s
  # With flavour k3s only, where it is 1.5 GiB: a voter below the memory floor (limits)
  # for a whole window steps down to etcd-only and keeps its vote; with the floor and so
  # many bytes more available for as long it steps back up. Less than stepping down frees,
  # and it would do so in turns. 0: no server changes its grade by itself.
  regrade_headroom: 0
  # Where the shared Lease is: etcd, or kubernetes (see below). The same on every
  # host: with two stores there are two Leases.
  lease_store: etcd
  # The shared Lease: how long it outlives its holder's silence, and how often it
  # is renewed. The duration has to outlast two worst elections of etcd.
  lease:
    duration: 1m
    renew: 5s
  # Inputs of changed decisions, at most 200 files. Empty: decisions under data.
  records: ""
  limits:
    # Used where the running members do not tell theirs (K3s: 5s).
    election_timeout: 1s
    # p99 from which a disk is too slow; etcd's guidance.
    wal_fsync: 10ms
    backend_commit: 25ms
    # Bytes of memory that must stay available: as much as the database may grow to.
    storage_quota: 2147483648
    # Share of memory above which a host counts as pressed.
    memory_used_max: 0.9

# Used with flavour: k3s. See docs/k3s.md.
k3s:
  # Its --data-dir.
  data_dir: /var/lib/rancher/k3s
  # Where K3s reads drop-ins of its settings; 99-suffrage.yaml is written there.
  config_dir: /etc/rancher/k3s/config.yaml.d
  # Runs K3s's agent while this host is no server, as agent.unit (k3s.service)
  # runs the server. Empty: none.
  agent_unit: k3s-agent.service

# Leads clients of etcd on this host to a voter, wherever the votes are.
endpoint:
  # Where they find it, such as 127.0.0.1:2379: a loopback address that no member
  # and no other etcd has. Empty: there is none.
  listen: ""

# Used with controller.lease_store: kubernetes, whose API server has to keep its
# objects in the etcd of etcd.endpoints.
kubernetes:
  # Where the Lease is; it has to exist. See deploy/kubernetes.
  namespace: suffrage
  # As kubectl reads it, with its current context. Empty: the pod's own account.
  kubeconfig: ""

# Every voter's agent saves a snapshot of its member, where etcd.endpoints are set.
snapshots:
  # Empty: snapshots under data. Copy them to another machine too.
  dir: ""
  # Times of day in UTC; an empty list turns the schedule off.
  at: ["00:00", "12:00"]
  # The longest wait after such a time, so that voters do not all save at once.
  jitter: 10m
  # How many stay.
  keep: 5
