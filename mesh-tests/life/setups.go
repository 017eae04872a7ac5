package life

import (
	"fmt"
	"slices"
	"strings"
)

// setup is one way to install a fleet.
type setup struct {
	name     string
	features feature
	// The first hosts run a kube-apiserver on their endpoint, or K3s in Docker. These say how many.
	apiServers, containers int
	// flags go with init and join on a new host.
	flags string
	// released: the hosts begin with the package of the last release.
	released bool
	// quickStart: K3s's first server makes up the token, and the others get its long form. Only the servers have a
	// certain setting, so a new voter gets it from Suffrage.
	quickStart bool
	// firstStep begins each drawn life, if it is set.
	firstStep string
}

// feature is what a set-up must have for a kind of step.
type feature int

const (
	ownEtcd   feature = 1 << iota // Suffrage runs etcd
	embedded                      // K3s runs etcd
	native                        // no host runs Suffrage in Docker
	oneClock                      // the lab can move the clock of every program that checks certificates
	realK3s                       // the stand-in will not do
	installer                     // K3s's install.sh installs it, and writes its uninstall script
	custom                        // K3s encrypts its Secrets from the start, and has customSettings
)

var setups = []setup{
	{name: "etcd", features: ownEtcd | native | oneClock},
	// Each host has the datastore endpoint, and a client that treats its certificates as an API server does.
	{name: "endpoint", features: ownEtcd | native | oneClock, flags: " --for-k3s"},
	{name: "released", features: ownEtcd | native | oneClock, released: true, firstStep: "upgrade"},
	{name: "apiserver", features: ownEtcd | native, flags: " --for-k3s", apiServers: 2},
	{name: "k3s", features: embedded | native},
	{name: "quickstart", features: embedded | native, quickStart: true},
	{name: "released-k3s", features: embedded | native, quickStart: true, released: true, firstStep: "upgrade"},
	{name: "docker", features: embedded, containers: 2},
	{name: "adopted", features: embedded | native | realK3s, firstStep: "adopt"},
	{name: "installer", features: embedded | native | realK3s | installer},
	{name: "quickstart-installer", features: embedded | native | realK3s | installer, quickStart: true},
	{name: "custom-installer", features: embedded | native | realK3s | installer | custom},
	{name: "released-installer", features: embedded | native | realK3s | installer, released: true, firstStep: "upgrade"},
}

func (s *setup) has(f feature) bool { return s.features&f == f }

// NeedsKubernetes reports whether the hosts need the programs of K3s or of the API server.
func (f Fleet) NeedsKubernetes() bool {
	s := findSetup(f.Setup)
	return s.has(embedded) || s.apiServers > 0
}

// NeedsDocker reports whether some hosts run Docker.
func (f Fleet) NeedsDocker() bool { return findSetup(f.Setup).containers > 0 }

// NeedsRelease reports whether the hosts begin with the last release.
func (f Fleet) NeedsRelease() bool { return findSetup(f.Setup).released }

// NeedsInstaller reports whether the hosts run K3s's install.sh.
func (f Fleet) NeedsInstaller() bool { return findSetup(f.Setup).has(installer) }

// TakesRealK3s reports whether a real K3s can take the place of the stand-in.
func (f Fleet) TakesRealK3s() bool { return findSetup(f.Setup).has(embedded | native) }

// SelectSetups returns the set-ups of a list with commas or spaces. An empty list selects all that can run
// without K3s's installer.
func SelectSetups(list string, hasRealK3s bool) ([]string, error) {
	cannotRun := func(name string) bool { return findSetup(name).has(realK3s) && !hasRealK3s }
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	if len(names) == 0 {
		return slices.DeleteFunc(setupNames(), func(name string) bool { return cannotRun(name) || findSetup(name).has(installer) }), nil
	}
	for _, name := range names {
		if findSetup(name) == nil {
			return nil, fmt.Errorf("there is no set-up %q: choose %s", name, strings.Join(setupNames(), ", "))
		}
		if cannotRun(name) {
			return nil, fmt.Errorf("the set-up %s needs a real K3s: set K3S_BIN", name)
		}
	}
	return names, nil
}

func findSetup(name string) *setup {
	if i := slices.Index(setupNames(), name); i >= 0 {
		return &setups[i]
	}
	return nil
}

func setupNames() (names []string) {
	for _, s := range setups {
		names = append(names, s.name)
	}
	return names
}
