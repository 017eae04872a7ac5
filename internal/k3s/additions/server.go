package additions

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
)

// Fleet is what is known of the other hosts. The zero Fleet gives no reason to replace a server.
type Fleet struct {
	// Voters are the addresses of the other voters. If it is nil, those of the Record count.
	Voters []string
	// Port is where the servers accept new nodes.
	Port string
	// Servers has the states of the owner's URL and of Suffrage's, as far as they were checked.
	Servers map[string]ServerState
	// Answering is the URL of another host that answers as a server of this cluster, if one was looked for and found.
	Answering string
	// Substitute is the URL of a voter that is down. It replaces Suffrage's server if that one runs another cluster.
	Substitute string
	// AllVotersHave reports whether all other voters have a setting with this digest. It is nil if they cannot be asked.
	AllVotersHave func(key, digest string) bool
}

// ServerState is what is behind a URL.
type ServerState int

const (
	// Unchecked also stands for a voter that is down while this host does not need it.
	Unchecked ServerState = iota
	// Answers: a K3s server answers there.
	Answers
	// Silent: none answers, and the URL names no host of the fleet. It may be a load balancer.
	Silent
	// Gone: the URL names a former voter, or a host of the fleet on which none answers, or a server of another cluster.
	Gone
)

// URL returns the URL at which the server with this address accepts new nodes.
func (f Fleet) URL(address string) string { return "https://" + net.JoinHostPort(address, f.Port) }

// HostOf returns the host of a URL, or "" if the URL is invalid.
func HostOf(server string) string {
	u, err := url.Parse(server)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// NeedsServer reports whether K3s waits for its server at the next start. Older releases do so as etcd-only.
func (in Inputs) NeedsServer() bool { return in.Role != Voter || in.IsSteppedDown() }

// maxFormer limits the former voters in a Record.
const maxFormer = 64

func (c *computation) recordVoters() {
	if c.Fleet.Voters == nil {
		return
	}
	former := slices.DeleteFunc(slices.Concat(c.Record.Former, c.Record.Voters), func(a string) bool {
		return slices.Contains(c.Fleet.Voters, a)
	})
	c.out.Record.Voters, c.out.Record.Former = slices.Sorted(slices.Values(c.Fleet.Voters)), former[max(0, len(former)-maxFormer):]
}

// addServer names a server to join, unless the owner's will do.
func (c *computation) addServer() {
	if c.Role == Undecided && c.Request.Server == "" {
		c.keepUndecided("server")
		return
	}
	c.out.Record.Server = ""
	owner := c.Owner.Last("server")
	isGone := c.Fleet.Servers[owner.Text] == Gone
	isChanged := c.Record.Server != "" && c.Record.Server != digest(owner.Text)
	server := c.Request.Server
	if server == "" && c.overridesServer(isChanged) {
		server = c.chooseServer()
	}
	if server == "" {
		if isGone && c.Role == Joining && c.Fleet.Answering != "" && owner.Source >= LateFile {
			c.report(ServerGone)
		}
		return
	}
	if c.Request.Server == "" && !c.Request.NewRole { // an order does not know the settings of K3s's agent
		c.out.Record.Server = cmp.Or(c.Record.Server, digest(owner.Text))
	}
	if isChanged && isGone {
		c.report(ServerIgnored)
	}
	reason := "Suffrage chose it when this host's role or the fleet changed"
	switch {
	case owner.Text == "":
		reason = "you have set none, and K3s needs one to join the cluster"
	case isGone:
		reason = "the server in " + owner.From + " is gone"
	}
	if c.Role == Agent || c.Role == Undecided || !c.ReadsEnvironment {
		c.add(DropIn, "server", reason, server)
		return
	}
	c.add(Environment, "server", reason, server)
	if owner.Source == File {
		c.add(DropIn, "server", "otherwise "+owner.From+" would override the variable")
	}
}

// overridesServer reports whether K3s needs a server from Suffrage.
func (c *computation) overridesServer(isChanged bool) bool {
	_, present := c.Present.Find("server")
	owner := c.Owner.Last("server")
	state := c.Fleet.Servers[owner.Text]
	resets, _ := strconv.ParseBool(c.Owner.Last("cluster-reset").Text)
	switch {
	case c.leavesWithoutToken():
		return false
	case c.Role != Agent && (resets || owner.Source >= LateFile): // K3s refuses a reset while it has a server
		return false
	case present == "" && c.Role == Agent: // it remembers all servers, and forgets them when this setting changes
		return owner.Text == ""
	case present == "" && c.Role == Voter && !c.ReadsEnvironment: // in a file it would prevent a reset
		return false
	case owner.Text == "":
		return true
	case present == "", isChanged:
		return state == Gone
	case c.Role == Agent: // K3s has cached the other servers for our URL, so we have to keep that current
		return true
	case c.NeedsServer() && c.Fleet.Servers[present] < Silent:
		return owner.Text != present || c.Request.NewRole
	}
	return state != Answers
}

// chooseServer keeps Suffrage's present server while that will do. It returns "" if it knows none.
func (c *computation) chooseServer() string {
	_, present := c.Present.Find("server")
	voters := c.out.Record.Voters
	isStale := c.Fleet.Servers[present] >= Silent
	if !c.NeedsServer() && c.Fleet.Voters != nil {
		isStale = !slices.Contains(voters, HostOf(present))
	}
	switch {
	case present != "" && !isStale:
		return present
	case c.Fleet.Answering != "":
		return c.Fleet.Answering
	case c.Fleet.Substitute != "":
		return c.Fleet.Substitute
	case len(voters) > 0 && c.Fleet.Port != "" && (present == "" || !c.NeedsServer()):
		return c.Fleet.URL(voters[0])
	}
	return present
}
