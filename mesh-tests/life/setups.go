package life

import "slices"

// setup is one way to install a fleet.
type setup struct {
	name string
	// flags go with init and join on a new host.
	flags string
	// released: the hosts begin with the package of the last release.
	released bool
	// firstStep begins each drawn life, if it is set.
	firstStep string
}

var setups = []setup{
	{name: "etcd"},
	// Each host has the datastore endpoint, and a client that treats its certificates as an API server does.
	{name: "endpoint", flags: " --for-k3s"},
	{name: "released", released: true, firstStep: "upgrade"},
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
