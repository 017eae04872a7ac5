// Package additions computes all that Suffrage adds to K3s's settings on one host. It does no I/O.
//
// The rules:
//
//   - Suffrage fills gaps. It overrides a value of the owner only for a reason, and stops when the reason ends.
//   - A value that the owner changes later wins. Exceptions are the role, a step down and cluster-init.
//   - What came with the vote is kept while the host votes. A newer value of the owner only hides it.
//   - A changed token wins only if it opens the datastore. A changed server wins unless it names a former voter.
//   - A server keeps a token and another server to join. Without them it would found a cluster once its datastore
//     is gone. Both go to the unit's environment, where "k3s server --cluster-reset" in a shell does not see them.
//     K3s refuses that reset while a file names a server. So "server: []" hides the owner's key.
//   - Compute returns the same additions when it gets its own result as input.
//
// Package host reads and writes the files. Package guest finds out the facts, and decides when to compute.
package additions

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// These paths begin in K3s's directory of drop-ins. K3s ignores folders there.
const (
	Folder          = "suffrage-added"
	EnvironmentFile = Folder + "/server.env"
	RecordFile      = Folder + "/record.json"

	// CarriedFolder has the files that the carried settings name. Every release removes it with the vote.
	CarriedFolder     = "suffrage-carried"
	CarriedRecordFile = CarriedFolder + "/settings.json"
	ReceiptFile       = CarriedFolder + "/receipt.json"
	// CarriedVariables has those additions of the Place Carried that K3s takes only from its environment.
	CarriedVariables = "suffrage-carried.env"
)

// SpareCopy has a copy of Suffrage's files on a host with carried settings. The path begins in K3s's data directory.
const SpareCopy = "server/suffrage-carried.json"

// Role is what K3s does at its next start.
type Role int

const (
	// Undecided keeps all additions that the Request does not name. It is for a host between two roles.
	Undecided Role = iota
	// Agent is K3s's agent.
	Agent
	// Joining is a server without a usable datastore.
	Joining
	// Voter is a server with its datastore.
	Voter
)

// Source is the kind of place that has a value of the owner. A higher one overrides a lower one.
type Source int

const (
	Variable Source = iota
	File
	// LateFile is a drop-in that K3s reads after the one of the Place DropIn.
	LateFile
	CommandLine
)

// Value is one value that the owner gives a flag.
type Value struct {
	Text   string
	Source Source
	// From names the file or the unit, for messages.
	From string
	// Alias is the flag's short name, if the owner used that. K3s rejects a flag that has both names.
	Alias string
	// Appends says that a file adds the value to a list, with "KEY+".
	Appends bool
	// FollowsCarried says that K3s reads the value after the Place Carried: in a later drop-in, or on the command line.
	FollowsCarried bool
}

// Settings has the owner's values by the long names of K3s's flags. The last one counts.
type Settings map[string][]Value

// Last returns the value that counts, or a zero Value.
func (s Settings) Last(flag string) Value {
	if n := len(s[flag]); n > 0 {
		return s[flag][n-1]
	}
	return Value{}
}

// Place is the file that has an addition, as a path that begins in K3s's directory of drop-ins.
type Place string

const (
	// Environment has variables for the unit of K3s's server.
	Environment Place = EnvironmentFile
	// DropIn sorts after the owner's numbered drop-ins, so it overrides them.
	DropIn Place = "99-suffrage.yaml"
	// Grade makes a server etcd-only.
	Grade Place = "99-suffrage-grade.yaml"
	// Carried has the cluster-wide settings that came from the other servers.
	Carried Place = "suffrage-carried.yaml"
)

// Addition is one key in one of Suffrage's files.
type Addition struct {
	Flag, Alias string
	// Values may be secret in the Place Carried. K3s makes no flag of an empty list, so that hides earlier files' values.
	Values []string
	// Appends says that the values are added to the owner's list.
	Appends bool
	Place   Place
	Reason  string
}

// List has additions in the order in which K3s reads them.
type List []Addition

// Find returns the addition that gives a flag its value, and that value. Both are zero if there is none.
func (l List) Find(flag string) (Addition, string) {
	for _, a := range slices.Backward(l) {
		if a.Flag == flag && len(a.Values) > 0 {
			return a, a.Values[len(a.Values)-1]
		}
	}
	return Addition{}, ""
}

// Filter returns the additions that keep accepts.
func (l List) Filter(keep func(Addition) bool) List {
	return slices.DeleteFunc(slices.Clone(l), func(a Addition) bool { return !keep(a) })
}

// In returns the additions of one file.
func (l List) In(p Place) List { return l.Filter(func(a Addition) bool { return a.Place == p }) }

// Record is what Compute has to know of its last run. It is stored as JSON.
type Record struct {
	// Server and Token have digests of what the owner had set when each override began.
	Server string `json:"server"`
	Token  string `json:"token"`
	// Carried has such digests by key. Only releases without a CarriedRecord write them.
	Carried map[string]string `json:"carried"`
	// Rejected is the digest of a token of the owner that did not open the datastore.
	Rejected string `json:"rejected"`
	// Voters are the addresses of the other voters, as last seen. Former are the addresses of earlier ones.
	Voters []string `json:"voters"`
	Former []string `json:"former"`
}

// Request is what an order or a command changes. The zero Request changes nothing.
type Request struct {
	// NewRole says that Suffrage gives the host its Role now.
	NewRole bool
	// Server is the URL to join. NodeIP is the host's address, if K3s needs to be told.
	Server, NodeIP string
	// EtcdOnly begins or ends a step down.
	EtcdOnly *bool
	// Carried replaces the carried settings, unless it is nil.
	Carried List
	// Lasting has CarriedSetting.Lasting for each list, as far as the servers have told it.
	Lasting map[string][]string
	// Leave says that nothing will be computed again. So only what K3s needs stays, and it stays in K3s's files.
	Leave bool
	// JoinsAgain says that a server which leaves will start without its datastore, so it needs a token.
	JoinsAgain bool
}

// Inputs are the owner's present settings, the role and the fleet.
type Inputs struct {
	Role    Role
	Request Request
	Owner   Settings
	// Present is what Suffrage's files have now.
	Present List
	Record  Record
	// Carried is nil if no settings were carried, or if an earlier release has carried them.
	Carried *CarriedRecord
	// LacksCarriedFile says that the Place Carried is lost, so its keys were not deleted on purpose.
	LacksCarriedFile bool
	// ReadsEnvironment says that the server's unit reads the Place Environment, after the owner's variables.
	ReadsEnvironment bool
	// KeyOf names the setting that a flag's value belongs to. Each argument of a component is one.
	KeyOf func(flag, value string) string
	// IsList reports whether all values of a flag count, and not only the last one.
	IsList func(flag string) bool
	// Pack returns a setting as a server with the data directory DataDir would send it, and whether it could.
	Pack    func(dataDir, key string, flags Flags) (Packed, bool)
	DataDir string
	Fleet   Fleet
	// Tokens is nil if they were not read.
	Tokens *Tokens
}

// Problem is something about K3s's next start that only the owner can fix.
type Problem int

const (
	// TokenWrong: the token does not open the datastore.
	TokenWrong Problem = iota
	// TokenIgnored: the owner's changed token does not open the datastore, so the working one stays.
	TokenIgnored
	// TokenWaits: the owner's changed token does not open the stopped datastore, which may have missed its rotation.
	TokenWaits
	// ServerIgnored: the owner's changed server names a former voter, so the working one stays.
	ServerIgnored
	// ServerGone: K3s has to join at a former voter, and Suffrage cannot override that.
	ServerGone
)

// Result is the new content of Suffrage's files.
type Result struct {
	Additions List
	Record    Record
	// Carried is nil if the host needs no such record. Files are new ones for CarriedFolder, by name.
	Carried  *CarriedRecord
	Files    map[string][]byte
	Problems []Problem
	// Hidden are the carried settings that K3s does not get after a leave, because the owner has other values.
	Hidden List
}

// Compute returns what Suffrage adds to the owner's settings.
func Compute(in Inputs) Result {
	if in.Request.Carried != nil {
		others := in.Present.Filter(func(a Addition) bool { return a.Place != Carried })
		in.Present, in.Carried, in.Record.Carried = append(others, in.Request.Carried...), nil, nil
	}
	if in.Request.NewRole { // the other role may have other settings
		in.Record.Server, in.Record.Token, in.Record.Rejected = "", "", ""
	}
	if in.Request.NewRole && in.Request.Server != "" { // after a restore the recorded voters are those of the old cluster
		in.Fleet.Voters = []string{HostOf(in.Request.Server)}
	}
	in.ReadsEnvironment = in.ReadsEnvironment && !in.Request.Leave
	c := computation{in, Result{Record: in.Record, Carried: in.Carried}}
	c.recordVoters()
	c.addServer()
	c.addClusterInit()
	c.addNodeIP()
	c.addToken()
	c.addGrade()
	c.addCarried()
	c.keep("somebody added it to Suffrage's file", func(a Addition) bool {
		return a.Place == DropIn && !slices.Contains([]string{"server", "cluster-init", "node-ip", "token-file"}, a.Flag)
	})
	return c.out
}

// computation is one run of Compute.
type computation struct {
	Inputs
	out Result
}

func (c *computation) add(p Place, flag, reason string, values ...string) {
	a := Addition{Flag: flag, Values: values, Place: p, Reason: reason}
	if p != Environment {
		a.Alias = c.Owner.Last(flag).Alias
	}
	c.out.Additions = append(c.out.Additions, a)
}

// keep leaves some of the present additions as they are.
func (c *computation) keep(reason string, which func(Addition) bool) {
	for _, a := range c.Present.Filter(which) {
		a.Reason = reason
		c.out.Additions = append(c.out.Additions, a)
	}
}

// keepUndecided leaves a flag as it is until the role is decided.
func (c *computation) keepUndecided(flag string) {
	c.keep("this host is between two roles", func(a Addition) bool { return a.Flag == flag })
}

func (c *computation) report(p Problem) { c.out.Problems = append(c.out.Problems, p) }

// addClusterInit turns cluster-init off on a server that Suffrage has started. K3s's agent rejects that key.
func (c *computation) addClusterInit() {
	_, present := c.Present.Find("cluster-init")
	if c.Role != Agent && (present != "" || c.Request.NewRole) {
		c.add(DropIn, "cluster-init", "this host must never found a cluster", "false")
	}
}

// addNodeIP keeps the address when a server becomes an agent, so that its Node keeps it too.
func (c *computation) addNodeIP() {
	_, address := c.Present.Find("node-ip")
	if c.Request.NodeIP != "" {
		address = c.Request.NodeIP
	}
	if address != "" && len(c.Owner["node-ip"]) == 0 {
		c.add(DropIn, "node-ip", "you have set none, and etcd needs this host's address in the fleet", address)
	}
}

// IsSteppedDown reports whether Suffrage makes the server etcd-only.
func (in Inputs) IsSteppedDown() bool {
	if in.Request.EtcdOnly != nil {
		return *in.Request.EtcdOnly
	}
	return len(in.Present.In(Grade)) > 0 && !in.Request.NewRole
}

// addGrade also disables the leader-elected controllers, which do nothing without an API server.
func (c *computation) addGrade() {
	if !c.IsSteppedDown() {
		return
	}
	for _, flag := range []string{"disable-apiserver", "disable-controller-manager", "disable-scheduler"} {
		c.add(Grade, flag, "this server has stepped down to etcd-only", "true")
	}
}

// digest stands for values in a Record. It is never empty.
func digest(values ...string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", values)))
}
