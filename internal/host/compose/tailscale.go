package compose

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	// userspaceVariable chooses the mode of Tailscale's image. Its default is true.
	userspaceVariable = "TS_USERSPACE"
	// daemonFlagsVariable has further flags for tailscaled in that image.
	daemonFlagsVariable = "TS_TAILSCALED_EXTRA_ARGS"
	userspaceDevice     = "userspace-networking"
)

// checkTailscale refuses a Tailscale in userspace mode that shares the server's network. It forwards the tailnet's
// connections to loopback, where the web UI takes them for those of a local user.
func (p *project) checkTailscale(server string) error {
	for _, name := range slices.Sorted(maps.Keys(p.services)) {
		if p.findNetwork(name) != p.findNetwork(server) {
			continue
		}
		if remedy := p.findUserspaceRemedy(p.services[name]); remedy != "" {
			return fmt.Errorf("the service %.80s may run Tailscale in userspace mode, which would open Suffrage's web UI to your tailnet\n"+
				"  → %s\n"+
				"    Give that service the device /dev/net/tun and the capability NET_ADMIN", name, remedy)
		}
	}
	return nil
}

// findNetwork returns a value that is equal for services with the same loopback interface.
func (p *project) findNetwork(name string) string {
	for range len(p.services) { // Compose refuses a loop
		mode := p.services[name].NetworkMode
		if mode == "host" || strings.HasPrefix(mode, "container:") {
			return mode
		}
		other, isShared := strings.CutPrefix(mode, "service:")
		if !isShared {
			break
		}
		name = other
	}
	return "service:" + name
}

// findUserspaceRemedy says how to take a service's Tailscale out of userspace mode. It returns "" if nothing shows that mode.
func (p *project) findUserspaceRemedy(s service) string {
	env, _ := p.readEnvironment(s) // without that file, the default counts
	command := strings.Join(slices.Concat(s.Entrypoint, s.Command), " ")
	if strings.Contains(command+env[daemonFlagsVariable], userspaceDevice) {
		return "Take --tun=" + userspaceDevice + " out of its flags."
	}
	startsDaemonItself := strings.Contains(command, "tailscaled") // then nothing reads the variable
	if !strings.Contains(s.Image, "tailscale/tailscale") || startsDaemonItself {
		return ""
	}
	if isOn, err := strconv.ParseBool(env[userspaceVariable]); err == nil && !isOn {
		return ""
	}
	return "Set " + userspaceVariable + "=false under 'environment'. Write the value out, because this command expands no variables."
}
