package compose

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// service has the keys of a Compose service on which the override depends.
type service struct {
	Image           string
	Build, Extends  any
	Entrypoint      words
	Command         words
	Hostname        string
	NetworkMode     string `yaml:"network_mode"`
	StopGracePeriod string `yaml:"stop_grace_period"`
	Profiles        list[string]
	Volumes         []mount
	Tmpfs           list[string]
	Environment     variables
	EnvFiles        list[variableFile] `yaml:"env_file"`
}

// hasStockImage reports whether the image is K3s's own, whose entry point and volumes are known.
func (s service) hasStockImage() bool {
	return s.Build == nil && strings.Contains(s.Image, "rancher/k3s")
}

// startsK3sDirectly reports whether the Compose file names K3s itself as the entry point.
func (s service) startsK3sDirectly() bool {
	return len(s.Entrypoint) > 0 && len(s.Entrypoint) <= 2 && path.Base(s.Entrypoint[0]) == "k3s"
}

// mayRunTailscale reports whether tailscaled may run in K3s's container, with a socket that no other container sees.
func (s service) mayRunTailscale() bool {
	isShared := slices.ContainsFunc(s.Volumes, func(m mount) bool {
		return strings.Contains(m.Target, "run/tailscale") || m.Type != "tmpfs" && isWithin(tailscaleDir, m.Target)
	})
	hasSidecar := strings.HasPrefix(s.NetworkMode, "service:") || strings.HasPrefix(s.NetworkMode, "container:")
	// On the host's network it usually runs on the host, unless a script starts it.
	return !isShared && !hasSidecar && (s.NetworkMode != "host" || s.mayHaveEntryScript())
}

// mayHaveEntryScript reports whether something other than K3s may be the container's entry point.
func (s service) mayHaveEntryScript() bool {
	return !s.startsK3sDirectly() && (len(s.Entrypoint) > 0 || !s.hasStockImage())
}

// args are what K3s gets, unless a script is in between.
func (s service) args() []string {
	if s.startsK3sDirectly() {
		return slices.Concat(s.Entrypoint[1:], s.Command)
	}
	return s.Command
}

// role is K3s's first argument, or "".
func (s service) role() string {
	if args := s.args(); len(args) > 0 {
		return args[0]
	}
	return ""
}

// mountOf returns the innermost mount that has this path, or nil.
func (s service) mountOf(file string) (found *mount) {
	for _, m := range s.Volumes {
		if isWithin(file, m.Target) && (found == nil || len(m.Target) >= len(found.Target)) {
			found = &m
		}
	}
	return found
}

// findTmpfs returns the tmpfs that holds this path, or "".
func (s service) findTmpfs(file string) string {
	for _, item := range s.Tmpfs {
		target, _, _ := strings.Cut(item, ":")
		s.Volumes = append(slices.Clip(s.Volumes), mount{Type: "tmpfs", Target: path.Clean(target)})
	}
	if m := s.mountOf(file); m != nil && m.Type == "tmpfs" {
		return m.Target
	}
	return ""
}

func isWithin(file, dir string) bool { return strings.HasPrefix(path.Clean(file)+"/", dir+"/") }

// words is a command line, which Compose takes as a string or a list.
type words []string

func (w *words) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		return n.Decode((*[]string)(w))
	}
	*w = strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(n.Value))
	return nil
}

// mount is an item of a service's volumes.
type mount struct {
	Type     string
	Target   string
	ReadOnly bool `yaml:"read_only"`
}

// defaultValue is the part of a variable that can have colons, as in ${DATA:-./data}.
var defaultValue = regexp.MustCompile(`(\$\{\w+)[^}]*`)

func (m *mount) UnmarshalYAML(n *yaml.Node) (err error) {
	if n.Kind == yaml.ScalarNode { // [SOURCE:]TARGET[:OPTIONS]
		parts := strings.Split(defaultValue.ReplaceAllString(n.Value, "$1"), ":")
		m.Target = parts[min(1, len(parts)-1)]
		m.ReadOnly = len(parts) > 2 && slices.Contains(strings.Split(parts[2], ","), "ro")
	} else {
		type longForm mount
		err = n.Decode((*longForm)(m))
	}
	m.Target = path.Clean(m.Target)
	return err
}
