package compose

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"text/template"

	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
)

//go:embed override.yaml.tmpl
var overrideText string

var overrideTemplate = template.Must(template.New("override").Parse(overrideText))

const (
	// entryPoint is Suffrage's entry point, without K3s's command line.
	entryPoint   = "/opt/suffrage/suffrage container k3s"
	tailscaleDir = "/var/run/tailscale"
)

// ScriptLine starts K3s's server in an entry script of the owner's.
const ScriptLine = "exec " + entryPoint + " /bin/k3s server YOUR_FLAGS"

// override has the values for the template.
type override struct {
	Service string
	// Entrypoint is empty if the owner's entry point stays.
	Entrypoint []string
	// Hostname is that of K3s's present container.
	Hostname string
	// NodeName is empty if the Compose file has a hostname.
	NodeName string
	Profiles []string

	HostNetwork, SetsGracePeriod, MountsRancher, MountsTailscale bool
}

// planOverride refuses a service that would lose data with its container, could start without the fence, or would
// open the web UI to a tailnet.
func (p *project) planOverride(name string, etc *etcArchive, entrypoint string) (o override, err error) {
	s := p.services[name]
	if s.Extends != nil {
		return o, fmt.Errorf("the service %s uses extends, which this command does not follow: write the service out in one file", name)
	}
	if err := cmp.Or(p.checkVolumes(name, etc), p.checkTailscale(name)); err != nil {
		return o, err
	}
	o = override{Service: name, Profiles: slices.Compact(slices.Sorted(slices.Values(s.Profiles))), HostNetwork: s.NetworkMode == "host",
		SetsGracePeriod: s.StopGracePeriod == "", MountsRancher: s.mountOf(rancherDir) == nil, MountsTailscale: s.mayRunTailscale()}
	o.Hostname = etc.hostname
	if s.Hostname == "" { // Docker allows no hostname beside a sidecar's network, so the entry point gets a variable
		o.NodeName = etc.hostname
	}
	o.Entrypoint, err = chooseEntrypoint(name, s, entrypoint)
	return o, err
}

func (p *project) checkVolumes(name string, etc *etcArchive) error {
	s, usual := p.services[name], distro.K3s.Paths
	env, unread := p.readEnvironment(s)
	flags, err := etc.k3sSettings(s.args(), env)
	if err != nil {
		return err
	}
	given := flags.Last("data-dir")
	if unread != nil && (given.Value == "" || given.From == dataDirVariable && s.Environment[dataDirVariable] == "") {
		return fmt.Errorf("the service %s may keep K3s's data anywhere: %w\n"+
			"  → Set %s under 'environment'. The default is %s", name, unread, dataDirVariable, usual.DataDir)
	}
	data := cmp.Or(given.Value, usual.DataDir)
	// Before the new container replaces the old one, which may have the only copy of etcd's log.
	if err := standby.CheckK3sDatastore(k3sconfig.Unit{}, flags, ""); err != nil {
		return fmt.Errorf("the service %s: %w", name, err)
	}
	// K3s's image declares a volume for the usual folder, and Compose gives that to the new container.
	if s.mountOf(data) == nil && !(s.hasStockImage() && isWithin(data, usual.DataDir)) {
		if strings.Contains(data, "$") {
			return fmt.Errorf("the service %s keeps K3s's data in %.80s, and this command expands no variables: write the path out", name, data)
		}
		return fmt.Errorf("the service %s has no volume for %.80s, so a new container would lose K3s's data\n"+
			"  → Stop it, copy the data out with 'docker compose cp', and mount them there", name, data)
	}
	member := distro.Paths{DataDir: data}.Datastore() + "/member"
	if target := cmp.Or(s.findTmpfs(data), s.findTmpfs(member+"/wal"), s.findTmpfs(member+"/snap")); target != "" {
		return fmt.Errorf("the service %s has a tmpfs at %.80s, so a new container would lose K3s's data\n"+
			"  → Save a snapshot, and mount a volume there", name, target)
	}
	if m := s.mountOf(usual.ConfigDir); m != nil && m.ReadOnly {
		return fmt.Errorf("the service %s mounts %.80s read-only, and Suffrage writes to %s: make that mount writable", name, m.Target, usual.ConfigDir)
	}
	return nil
}

func chooseEntrypoint(name string, s service, choice string) ([]string, error) {
	k3s := words{"/bin/k3s"}
	switch {
	case choice == Keep:
		return nil, nil
	case s.startsK3sDirectly():
		k3s = s.Entrypoint
	case choice != Replace && s.mayHaveEntryScript():
		return nil, fmt.Errorf("the service %s may have an entry point of its own\n"+
			"  → If it only starts /bin/k3s, add: --entrypoint replace\n"+
			"  → Otherwise add: --entrypoint keep\n"+
			"    Change the script's line that starts the server, and keep all its flags:\n"+
			"    %s", name, ScriptLine)
	}
	if role := s.role(); role != k3sconfig.ServerRole && !strings.HasPrefix(role, "$") {
		return nil, fmt.Errorf("the command of the service %s does not begin with \"server\", and a container has to begin as a K3s server", name)
	}
	return append(strings.Fields(entryPoint), k3s...), nil
}

func (o override) render() []byte {
	var text bytes.Buffer
	if err := overrideTemplate.Execute(&text, o); err != nil {
		panic(err) // the template is the one above
	}
	return text.Bytes()
}
