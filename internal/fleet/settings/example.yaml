# The settings of one host. The agent, the member and the controller read this file.
# It shows every key with its default. Keep only the keys that you change: a key in this
# file wins over the fleet's shared settings (`suffrage config show`).
# A duration is a number with a unit: 250ms, 3s, 5m. A size is in bytes, or has a unit: 500M, 4GiB.

# This host's name in the host list (with K3s its node name). Required.
host: h1
# Directory of host.key, roster.yaml, ca.crt and host.crt.
dir: /etc/suffrage
# Directory for everything that Suffrage writes.
data: /var/lib/suffrage
# Who runs etcd:
#   etcd      Suffrage itself (suffrage member)
#   k3s       K3s, with its embedded etcd
#   external  somebody else. Suffrage moves only the leader, and needs no agents.
# k3s changes these defaults: heartbeat 500ms, election_timeout 5s (also in limits),
# session_ttl 25s, lease_store kubernetes. etcd's ca, cert and key, member.data_dir
# and agent.dir are then under k3s.data_dir.
flavour: etcd

agent:
  # Address and port of the agent's API and pings. Empty: those in the host list.
  listen: ""
  # Address of /metrics, /livez and /readyz. Keep it on loopback: plain HTTP.
  metrics: 127.0.0.1:7401
  # Serves the metrics of this host's agent, controller, etcd and virtual IP on port 7407
  # of its address in the fleet, in plain HTTP without a password. It needs no restart.
  expose_metrics: false
  # Time between two samples, 10ms to 1m, equal on all hosts. A window is 100
  # samples, and a plan needs two windows: 10 minutes with 3s.
  period: 3s
  # A ping without an answer for this long is lost. At most 20 periods. Keep it well
  # above a tenth of the election timeout, or slow pings count as lost.
  ping_timeout: 2500ms
  # Directory for the disk probes (below 3 MiB). It must be on the filesystem of the
  # datastore, or they measure another disk. Empty: agent under data, or a folder
  # beside the datastore if that is on another filesystem.
  dir: ""
  # etcd's metrics page on this host. If nothing listens there, the host is a standby.
  member_metrics: http://127.0.0.1:2381/metrics
  # Hosts in the same zone can fail together (a room, a power strip). The name may be in
  # any language. Letter case makes no difference. Empty: unknown.
  zone: ""
  # Shows whether Tailscale reaches other hosts directly or through a relay, and who
  # calls the web UI.
  tailscale_socket: /var/run/tailscale/tailscaled.sock
  # The systemd unit that runs this host's etcd: suffrage-member.service. It can also be
  # the path of a socket. Empty: the agent refuses all orders for etcd.
  unit: ""
  # Lets `suffrage host reboot` reboot this host. The agent also needs a permission, so
  # turn it on with `sudo suffrage config set --local agent.reboot true`.
  reboot: false
  # Where the agent answers systems that update themselves and ask before they reboot, by
  # the FleetLock protocol. It has no authentication, so only loopback addresses are
  # allowed, such as 127.0.0.1:7406. Empty: it does not answer.
  fleetlock: ""

# The etcd server that `suffrage member` runs. Leave this out if you run etcd yourself.
member:
  # Empty: host. It cannot change once the member exists.
  name: ""
  # Empty: etcd under data.
  data_dir: ""
  # Empty: https on this host's address in the host list, ports 2380 and 2379.
  listen_peer: ""
  listen_client: ""
  # Empty: the same as listen_peer and listen_client. The peer URL must have the
  # address in the host list.
  advertise_peer: ""
  advertise_client: ""
  # Name and peer URL of each first member. Only `suffrage cluster create` reads it.
  initial_cluster: {}
  # 1ms to 10s, longer than the round trip to the slowest voter.
  heartbeat: 100ms
  # At least 5 heartbeats, equal on all members. A voter is unfit if its round trips take
  # more than a tenth of this. A candidate is fit up to a twentieth.
  election_timeout: 1s
  # Address of metrics and health, in plain HTTP.
  metrics: http://127.0.0.1:2381
  # Largest size of the database. Beyond it etcd refuses writes. It must fit in memory.
  quota: 2147483648
  # Empty: ca.crt, host.crt and host.key under dir.
  ca: ""
  cert: ""
  key: ""

# How the controller and the commands reach etcd.
etcd:
  # Client URLs of all hosts that may vote. The controller and most commands need them.
  endpoints: []
  # Empty: ca.crt, host.crt and host.key under dir, if an endpoint has https.
  ca: ""
  cert: ""
  key: ""
  # If etcd's authentication is on: a user, and the file with its password.
  user: ""
  password_file: ""
  # Timeout for one request to a member, 100ms to 1m. Slow links add their round trips.
  timeout: 2s
  # Only without agents: the members' metrics pages, such as
  # http://10.0.0.1:2381/metrics, if their client URLs serve none.
  metrics: []

controller:
  # What a new fleet may move: dry-run (nothing), lead (etcd's leader) or active (leader
  # and votes). In a running fleet it can only lower the mode. `suffrage mode` overrides it.
  mode: dry-run
  # Address of /metrics, /livez, /readyz and /decision. Keep it on loopback: plain HTTP.
  metrics: 127.0.0.1:7402
  # The web UI.
  page:
    # IP address and port. Empty: no web UI. On loopback it is plain HTTP. Elsewhere it
    # is HTTPS, and clients need a key in the host list. Browsers cannot use such a key:
    # reach loopback with `ssh -L`, or set `tailscale` below.
    listen: 127.0.0.1:7403
    # Allow changes in the web UI (pin, eligible, pause, swap). On loopback every user of
    # this host can then make them, under any name.
    writes: false
    # Let programs make these changes through the HTTP API, with the same access rules.
    api: false
    # A second address, where Tailscale proves who is calling. `writes` does not apply there.
    tailscale:
      # This host's Tailscale address and a port, such as 100.64.0.1:7403. Empty: off.
      listen: ""
      # Logins (anna@example.com) and tags (tag:ci) that may look.
      viewers: []
      # Those that may also make changes. Everybody else gets status 403.
      operators: []
  # Time between two rounds: 1 to 20 sample periods, at least 50ms.
  round: 3s
  # Timeout for one agent, 100ms to 1m. Slow links add their round trips. If it is too
  # short, busy hosts seem to be down.
  host_timeout: 2s
  # How long a controller that stopped answering stays the leader of the controllers.
  # Suffrage uses more if etcd.timeout or member.election_timeout need it;
  # `suffrage config check` tells you.
  session_ttl: 20s
  # Number of voters: 3, 5 or 7. `suffrage target` overrides it.
  target: 3
  # Largest number of members. It must be above target, because a swap adds a member
  # before it removes one.
  maximum: 6
  # Timeout for a new member to catch up. It must be longer than a copy of the datastore
  # takes. The minimum is 5s and five times member.election_timeout. After each change of
  # members, Suffrage waits for this time and one window before the next.
  stall_time: 5m
  # How long all voters must be healthy before a swap removes the old one.
  soak: 30s
  # true says that no two hosts share a machine. Otherwise a virtual machine or container
  # without a zone gets no automatic vote beside another one, unless a voter is failing.
  separate_machines: false
  # Only with flavour k3s, where the default is 1.5 GiB. If a voter has less than safe
  # memory for a whole window, Suffrage makes it etcd-only. It makes it
  # full again if this many bytes more are available for a window. If the value is less
  # than etcd-only saves, the voter changes back and forth. 0: no automatic changes.
  regrade_headroom: 0
  # Where controllers keep their shared lock, the Lease: etcd or kubernetes. It must be
  # the same on every host, or there are two locks.
  lease_store: etcd
  lease:
    # How long the Lease is valid without a renewal: whole seconds, at most 10m, more
    # than 5s + 6 election timeouts + 3 times renew.
    duration: 1m
    # Time between renewals, and the timeout of one on a LAN: at least 100ms, less than
    # a third of duration.
    renew: 5s
  # Directory for the inputs of changed decisions, at most 200 files. Empty: decisions
  # under data.
  records: ""
  limits:
    # Used if the members do not report their own (K3s: 5s).
    election_timeout: 1s
    # A disk is too slow if the p99 reaches these. They are etcd's recommendations.
    wal_fsync: 10ms
    backend_commit: 25ms
    # Bytes of memory that must stay available: the largest size of the database.
    # With the defaults of both limits for memory, the quota that etcd reports counts.
    storage_quota: 2147483648
    # Largest share of memory that may be in use.
    memory_used_max: 0.9

# Only with flavour k3s. See docs/7-background/k3s.md.
k3s:
  # K3s's --data-dir.
  data_dir: /var/lib/rancher/k3s
  # K3s's directory for more settings. Suffrage writes 99-suffrage.yaml there.
  config_dir: /etc/rancher/k3s/config.yaml.d
  # The systemd unit that runs the K3s agent while this host is not a server. agent.unit
  # (k3s.service) runs the server. Empty: none.
  agent_unit: k3s-agent.service

# Connects etcd clients on this host to a voter, also after votes have moved.
endpoint:
  # The address for the clients, such as 127.0.0.1:2379. It must be a loopback address
  # that no etcd uses. Empty: no endpoint.
  listen: ""
  # The port on this host's own address for clients of `suffrage client add`, such as
  # 2479. Other machines can connect. 0: none.
  client_port: 0
  # An address for clients of Kubernetes, such as 127.0.0.1:16443. They reach an API server at
  # port 6443 of a host that answers. Empty: no endpoint.
  kubernetes: ""

# An address that moves to another host if its host fails. Set it with `sudo suffrage config
# set --local`, on every host that may have it. In short: address: 192.168.50.10/24
address:
  # One or more IP addresses, each with the prefix of its network. The prefix only finds the
  # interface. Empty: none.
  ip: []
  # Name of the interface, if the prefix does not find it.
  interface: ""
  # TCP ports. Only a host on which HTTP or HTTPS answers at all of them holds the address.
  serves: []
  # Address of /metrics. Keep it on loopback: plain HTTP.
  metrics: 127.0.0.1:7405

# For controller.lease_store: kubernetes, and to move pods away before a host goes down. That API
# server must store its objects in the etcd of etcd.endpoints.
kubernetes:
  # Namespace of the Lease. It must exist. See deploy/kubernetes.
  namespace: suffrage
  # A kubeconfig file; its current context is used. Empty: the pod's service account.
  kubeconfig: ""
  # Leaves the pods on a host that goes into maintenance.
  no_drain: false
  # Evicts pods although they lose the data in emptyDir volumes. Otherwise they block
  # maintenance, and keep running on their host during a swap or a step down.
  delete_emptydir_data: false
  # A label selector, such as app=ci-job. A drain first waits until these pods have finished.
  drain_wait_for: ""
  # How long a drain may take. Then maintenance is refused. A swap or a step down goes on
  # and leaves the remaining pods, unless one of them matches drain_wait_for.
  drain_timeout: 5m

# The agent of every voter saves snapshots, if etcd.endpoints are set.
snapshots:
  # Empty: snapshots under data. The copies of other hosts are there too.
  dir: ""
  # Times of day in UTC, at most 24. An empty list turns the schedule off.
  at: ["00:00", "12:00"]
  # Longest random delay, so that not all voters save at once. At most half the shortest
  # interval.
  jitter: 10m
  # Scheduled snapshots to keep here, on other hosts and in S3, 1 to 1000.
  # As many extra ones stay beside them.
  keep: 5
  # A bucket for the encrypted bundles: https://SERVER/BUCKET/FOLDER. It needs the secrets
  # s3_access_key and s3_secret_key, or s3_metadata. Empty: the bucket that this host has
  # inherited with its vote, if any.
  s3: ""
  # The metadata service that has the keys of this machine's IAM role. In Amazon's EC2 it is
  # http://169.254.169.254. A host with both secrets does not ask it. Empty: no role is used.
  s3_metadata: ""
  # The bucket's region. Empty: the server is asked.
  s3_region: ""
  # A PEM file with the CA that signed the server's certificate, if this host does not trust
  # it. The agent must be able to read it, so keep it in /etc/suffrage.
  s3_ca: ""
  # Do not check the server's certificate. An attacker on the network can then pose as the
  # server, and copy or discard your bundles. They stay encrypted. Prefer s3_ca.
  s3_skip_verify: false
  # Where requests name the bucket: path (SERVER/BUCKET) or dns (BUCKET.SERVER). Empty or
  # auto: dns for Amazon, Google and Alibaba, and path for others.
  s3_lookup: ""
  # Raises the timeouts for the bucket, up to 24h. A list has 10s. A transfer has 2m, and
  # 16s more for each MiB.
  s3_timeout: 0s
  # This host's scheduled bundles to keep in the bucket, up to 1000. 0: the same as keep.
  s3_keep: 0

# Only on the host that has the certificate authority (CA), where you ran `suffrage init`.
authority:
  # Announce the fleet on the local network (mDNS, 5353/udp), so that `suffrage join`
  # without an address lists it. Everybody there can read the first host's name, the
  # CA's address and the fleet's fingerprint.
  announce: false

# Reboots by themselves, for hosts that need one after an update.
maintenance:
  # Such as "Sun 03:00-05:00" or "Mon-Fri 22:00-02:00". Empty: only you reboot hosts.
  window: ""
  # The window's time zone, such as Europe/Berlin. Empty: UTC.
  time_zone: ""
  # when-required, with a window.
  reboot: ""

# The log of this host's services.
log:
  # The least that is logged: debug, info, warn or error.
  level: info
  # text or json.
  format: text
