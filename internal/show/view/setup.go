package view

import (
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/host/standby"
	"suffrage/internal/service/admission"
	"suffrage/snapshots"
)

// PrintCreatePlan describes the cluster that is about to be created.
func PrintCreatePlan(w io.Writer, f founding.Founder, p founding.Plan) {
	if p.GoesOn {
		fmt.Fprintf(w, "This continues the interrupted creation of cluster %s.\n", p.Cluster)
	}
	fmt.Fprintf(w, "This makes the datastore of %s in %s, as a member of the new cluster %s of\n", f.Host, f.Datastore, p.Cluster)
	peerTable(w, p.Members)
	printSilent(w, p, "If one of them has a cluster, there will be two.")
}

// peerTable lists members and their URLs.
func peerTable(w io.Writer, members map[string]string) {
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		rows = append(rows, []string{"  " + name, members[name]})
	}
	Table(w, rows)
}

// printSilent names the hosts that did not answer.
func printSilent(w io.Writer, p founding.Plan, why string) {
	if len(p.Silent) > 0 {
		fmt.Fprintf(w, "\n%s\n", Wrap(fmt.Sprintf("NOT ANSWERING: %s. Neither the agent nor etcd answers there. %s", strings.Join(p.Silent, ", "), why), ""))
	}
}

// PrintResetPlan describes what a reset is about to do.
func PrintResetPlan(w io.Writer, f founding.Founder, p founding.Plan) {
	if p.GoesOn {
		fmt.Fprintf(w, "This continues the interrupted reset to cluster %s. To give it up instead, see docs/5-trouble/recovery.md.\n", p.Cluster)
	}
	fmt.Fprintf(w, "This makes the new cluster %s of %s alone, in %s,\n", p.Cluster, f.Host, f.Datastore)
	switch {
	case p.Snapshot != nil:
		fmt.Fprintf(w, "from %s\n(revision %d, %d keys, %s).\n", p.From, p.Snapshot.Revision, p.Snapshot.Keys, savedAt(p.From))
		if p.Snapshot.Entry != "" {
			fmt.Fprintf(w, "Its database is %s.\n", p.Snapshot.Entry)
		}
		if p.Snapshot.Auth {
			fmt.Fprintln(w, "etcd's authentication stays on, so Suffrage needs etcd.user in its settings.")
		}
		PrintWarnings(w, *p.Snapshot)
	case p.From == founding.Own:
		fmt.Fprintf(w, "from this host's datastore. First a copy of it is saved in %s.\n", f.Snapshots)
	default:
		fmt.Fprintf(w, "from %s. Its datastore is already in place.\n", p.From)
	}
	fmt.Fprintln(w, "Everything written after that is lost.")
	if p.Aside {
		fmt.Fprintf(w, "The datastore in %s is moved aside, and kept.\n", f.Datastore)
	}
	if len(p.Stopped) > 0 {
		fmt.Fprintf(w, "%s\n", Wrap(fmt.Sprintf("Stopped, with an old datastore: %s. It cannot start while this host's agent answers. Move it aside there, and keep it.", strings.Join(p.Stopped, ", ")), ""))
	}
	printSilent(w, p, "If etcd still runs there, or ever starts again, there are two clusters with different data.")
}

// savedAt is the age of a snapshot by its name.
func savedAt(path string) string {
	n, err := snapshots.ParseName(path[strings.LastIndexByte(path, '/')+1:])
	if err != nil {
		return "of unknown age"
	}
	return "saved " + text.Age(time.Since(n.Time)) + " ago"
}

// PrintReset writes the result of a reset and the next steps.
func PrintReset(w io.Writer, p founding.Plan) {
	fmt.Fprintf(w, "made: member %s of the new cluster %s, %s alone\n", p.Member, p.Cluster, p.Host)
	if p.Revision > 0 {
		fmt.Fprintf(w, "revision %d (the source's %d, raised), %d keys\n", p.Revision, p.Snapshot.Revision, p.Snapshot.Keys)
	}
	if p.AsideAs != "" {
		fmt.Fprintf(w, "moved aside: %s\n", p.AsideAs)
	}
	steps := []string{
		fmt.Sprintf("start the member, now and at every boot: %s", advice.Sudo("systemctl enable --now suffrage-member")),
		fmt.Sprintf("%s: until then the controller refuses everything (cluster-replaced)",
			advice.Run("suffrage cluster accept %s", p.Cluster)),
		fmt.Sprintf("on every other host: move the old datastore aside, and enable its member: %s",
			advice.Sudo("systemctl enable suffrage-member").There()),
		fmt.Sprintf("then give them votes: %s", advice.Run("suffrage target 3 --any-mode")),
	}
	fmt.Fprintln(w, "\nnext:")
	for i, s := range steps {
		fmt.Fprintf(w, "  %d. %s\n", i+1, strings.TrimPrefix(Wrap(s, "     "), "     "))
	}
}

// PrintPending lists the open invitations, and the hosts that ask to join.
func PrintPending(w io.Writer, open admission.Open) {
	fmt.Fprintf(w, "This fleet has the key %s\n\n", open.Fingerprint)
	if len(open.Asking) > 0 {
		rows := [][]string{{"ASKS", "ADDRESS", "KEY"}}
		for _, a := range open.Asking {
			rows = append(rows, []string{a.Host.Name, a.Host.Address.String(), a.Host.Fingerprint.String()})
		}
		Table(w, rows)
		fmt.Fprintf(w, "To let one in: %s\n", advice.Sudo("suffrage host admit HOST"))
		fmt.Fprintln(w)
	}
	rows := [][]string{{"INVITATION", "STATE"}}
	for _, i := range open.Invitations {
		state := "open for " + time.Until(i.Until).Round(time.Minute).String()
		switch {
		case i.Host != nil:
			state = "used by " + i.Host.Name
		case time.Now().After(i.Until):
			state = "too old"
		}
		rows = append(rows, []string{i.ID, state})
	}
	if len(rows) == 1 {
		fmt.Fprintf(w, "There are no invitations. To make one: %s\n", advice.Sudo("suffrage host invite"))
		return
	}
	Table(w, rows)
}

// StandbyCheck is what `suffrage standby check -o json` prints.
type StandbyCheck struct {
	Host   string          `json:"host"`
	Ready  bool            `json:"ready"`
	Checks []standby.Check `json:"checks"`
	// Notes are warnings, and checks that do not apply to this host. They do not change ready.
	Notes []standby.Check `json:"notes,omitempty"`
}

// PrintChecks writes all checks of a standby and a summary.
func PrintChecks(w io.Writer, out StandbyCheck) {
	amiss := 0
	for _, k := range out.Checks {
		PrintCheck(w, k)
		if k.State != standby.OK {
			amiss++
		}
	}
	warnings := ""
	for _, k := range out.Notes {
		if PrintCheck(w, k); k.State == standby.Warning {
			warnings = ", but read the warnings"
		}
	}
	if out.Ready {
		fmt.Fprintf(w, "\n%s is ready to be given a vote%s\n", out.Host, warnings)
		return
	}
	fmt.Fprintf(w, "\n%s is not ready: %d of %d checks\n", out.Host, amiss, len(out.Checks))
}

// PrintCheck writes one check, and its fix if it failed.
func PrintCheck(w io.Writer, k standby.Check) {
	text := k.Found
	if k.Subject != "" {
		text = k.Subject + ": " + text
	}
	printColumns(w, fmt.Sprintf("%-8s %-13s ", k.State, k.Name), text)
	if k.State != standby.OK && k.Help != "" {
		printColumns(w, "", "→ "+k.Help)
	}
}

// printColumns writes text behind two columns that say what it is about.
func printColumns(w io.Writer, first, text string) {
	indent := strings.Repeat(" ", 23)
	fmt.Fprintln(w, fmt.Sprintf("%-23s", first)+strings.TrimPrefix(Wrap(text, indent), indent))
}

// InitResult is what `suffrage init -o json` prints.
type InitResult struct {
	Host    string `json:"host"`
	Address string `json:"address"`
	// Voters is how many hosts vote from the start, and Missing how many of them have not joined yet.
	// With K3s, Missing is how many of its other servers have not joined yet.
	Voters  int `json:"voters,omitempty"`
	Missing int `json:"missing,omitempty"`
	// Next are the commands for the next hosts, one each.
	Next []string `json:"next"`
	// Setup is what is still to set up.
	Setup []SetupStep `json:"setup,omitempty"`
}

// JoinResult is what `suffrage join -o json` prints.
type JoinResult struct {
	Host    string `json:"host"`
	Address string `json:"address"`
	Hosts   int    `json:"hosts"`
	// Votes: it is one of the first voters. Missing is how many of these have not joined yet.
	Votes   bool `json:"votes"`
	Missing int  `json:"missing,omitempty"`
	// Offers are powers that other hosts grant. This host has not taken them.
	Offers []Offer `json:"offers,omitempty"`
}

// NearbyFleet is a fleet that `suffrage join` without an address lists.
type NearbyFleet struct {
	// Host is the name of the fleet's first host.
	Host string `json:"host"`
	// Address is where its certificate authority (CA) listens, with a port if that is not 7404.
	Address string `json:"address"`
	// Fingerprint is the key that the fleet claims to have. Anybody on the network can claim any.
	Fingerprint identity.Fingerprint `json:"fingerprint"`
	// Next is the command that joins it.
	Next string `json:"next"`
}

// StandbyDone is what `suffrage standby prepare -o json` and `remove` print.
type StandbyDone struct {
	Host string `json:"host"`
	// DryRun: it was only shown.
	DryRun bool     `json:"dry_run"`
	Did    []string `json:"did"`
	// Lacks are the checks that still fail (prepare only).
	Lacks []standby.Check `json:"lacks,omitempty"`
}

// ConfigCheck is what `suffrage config check -o json` prints.
type ConfigCheck struct {
	OK bool `json:"ok"`
	// Problems are all that was found, in the order of the files.
	Problems []string `json:"problems"`
	// Warnings are about doubtful settings that Suffrage still accepts.
	Warnings []string `json:"warnings,omitempty"`
	// NotChecked is what the check has no evidence for, and why. If it needed that evidence, ok is false.
	NotChecked []string `json:"not_checked,omitempty"`
	// HowToCheck has those entries that end with a command, in two parts.
	HowToCheck map[string]SetupStep `json:"-"`
}

// LeaveUnchecked notes a subject that only another command can check.
func (c *ConfigCheck) LeaveUnchecked(subject string, how advice.Command) {
	if c.HowToCheck == nil {
		c.HowToCheck = map[string]SetupStep{}
	}
	entry := subject + ": " + how.Plain()
	c.NotChecked, c.HowToCheck[entry] = append(c.NotChecked, entry), SetupStep{Step: subject, Command: how.String()}
}

// JoinCommand is what to type on a new host.
func JoinCommand(i admission.Invited) string {
	at := i.Authority
	if a, err := netip.ParseAddrPort(at); err == nil {
		at = AuthorityAddress(a)
	}
	return advice.Sudo("suffrage join %s %s", at, i.Code).There().String()
}
