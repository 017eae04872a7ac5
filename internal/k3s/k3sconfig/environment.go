package k3sconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpproxy"
)

// environment has the variables that systemd gives K3s, each with its value and its source.
type environment map[string]Setting

// readEnvironment reads a unit's variables as systemd does: Environment=, then each EnvironmentFile=. A later
// value replaces an earlier one.
func (u Unit) readEnvironment() (environment, error) {
	e := environment{}
	for _, v := range u.Environment {
		name, value, _ := strings.Cut(v, "=")
		e[name] = Setting{Value: value, From: u.Name, Variable: name}
	}
	files := u.EnvironmentFiles
	if files == nil { // systemd did not say, so assume those of K3s's installer
		name := strings.TrimSuffix(u.Name, ".service")
		files = []string{"/etc/default/" + name, "/etc/sysconfig/" + name, "/etc/systemd/system/" + u.Name + ".env"}
	}
	for _, pattern := range files {
		paths, _ := filepath.Glob(u.underRoot(pattern))
		if len(paths) == 0 {
			paths = []string{u.underRoot(pattern)} // reading it gives the reason
		}
		for _, path := range paths {
			text, err := readSmallFile(path)
			if errors.Is(err, fs.ErrNotExist) && !slices.Contains(u.RequiredFiles, pattern) {
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("host: the environment of %s: %s: %w", u.Name, pattern, err)
			}
			e.addFile(string(text), filepath.Join("/", strings.TrimPrefix(path, u.underRoot("/"))))
		}
	}
	return e, nil
}

// addFile adds the variables of a file, parsed as by systemd (EnvironmentFile= in systemd.exec(5)). # and ;
// begin a comment only at the start of a line. A quoted value may span lines.
func (e environment) addFile(text, file string) {
	for text != "" {
		text = strings.TrimLeft(text, " \t\r\n")
		if strings.HasPrefix(text, "#") || strings.HasPrefix(text, ";") {
			_, text, _ = strings.Cut(text, "\n")
			continue
		}
		end := strings.IndexAny(text, "=\n")
		if end < 0 {
			return
		}
		name, assigned := strings.TrimSpace(text[:end]), text[end] == '='
		text = text[end+1:]
		if assigned {
			var value string
			value, text = parseEnvValue(text)
			e[name] = Setting{Value: value, From: file, Variable: name}
		}
	}
}

// parseEnvValue parses one value of an environment file, with its quotes and escapes. It also returns the text
// after its line.
func parseEnvValue(text string) (value, rest string) {
	var out strings.Builder
	kept := 0 // the length of out without trailing space
	quote, begun := byte(0), false
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case quote != 0 && c == quote:
			quote, begun, kept = 0, false, out.Len()
		case quote == '\'':
			out.WriteByte(c)
		case c == '\\' && i+1 < len(text):
			i++
			if quote == '"' && !strings.ContainsRune("\"\\`$\n", rune(text[i])) {
				out.WriteByte('\\')
			}
			if text[i] != '\n' {
				out.WriteByte(text[i])
			}
			begun, kept = quote == 0, out.Len()
		case quote != 0:
			out.WriteByte(c)
		case c == '\n':
			return out.String()[:kept], text[i+1:]
		case !begun && (c == '"' || c == '\''):
			quote = c
		case strings.ContainsRune(" \t\r", rune(c)):
			if begun {
				out.WriteByte(c)
			}
		default:
			out.WriteByte(c)
			begun, kept = true, out.Len()
		}
	}
	if quote != 0 {
		kept = out.Len()
	}
	return out.String()[:kept], ""
}

// Unit is a unit that starts K3s, as systemd has loaded it. host.UnitFile explains the fields in full.
type Unit struct {
	Name string
	// Root is the directory that stands for the host's /. It may be empty.
	Root string
	// Program is what it starts, as written. Command expands its variables.
	Program []string
	// Environment are its own variables, as NAME=VALUE, and EnvironmentFiles the files that have more. Both are nil where
	// systemd does not say.
	Environment, EnvironmentFiles []string
	// RequiredFiles are the EnvironmentFiles without which it does not start.
	RequiredFiles []string

	// Loaded and Enabled are systemd's LoadState and UnitFileState. The settings depend on nothing from here on.
	Loaded, Enabled string
	DropIns         []string
	Running         bool
	PID             uint32
	Started         time.Time
}

// underRoot returns a path of the host with Root before it.
func (u Unit) underRoot(path string) string { return filepath.Join("/", u.Root, path) }

const (
	hostnameFile = "/proc/sys/kernel/hostname"
	// nodeIDFile has the suffix for with-node-id. K3s makes it at its first start.
	nodeIDFile = "/etc/rancher/node/id"
)

// NodeName returns the name that K3s gives its Node with these settings: node-name or else the whole
// hostname, in lower case, and with with-node-id a suffix (GetHostnameAndIPs in pkg/util, and get in
// pkg/agent/config).
func (u Unit) NodeName(s Settings) (string, error) {
	name := s.Last("node-name").Value
	if name == "" {
		hostname, err := readSmallFile(u.underRoot(hostnameFile))
		if err != nil {
			return "", fmt.Errorf("host: read the hostname: %w", err)
		}
		name = strings.TrimSpace(string(hostname))
	}
	name = strings.ToLower(name)
	withID, err := s.On("with-node-id")
	if err != nil || !withID {
		return name, err
	}
	id, err := readSmallFile(u.underRoot(nodeIDFile))
	if err != nil {
		return "", fmt.Errorf("host: with-node-id is set, and the ID of the Node is unknown until K3s has started once: %w", err)
	}
	return name + "-" + strings.TrimSpace(string(id)), nil
}

// Proxied returns the variable that makes K3s's etcd reach a peer through a proxy, or a zero Setting. K3s joins
// both spellings of NO_PROXY (setNoProxyEnv in pkg/server/server.go).
func (u Unit) Proxied(peer netip.Addr) (Setting, error) {
	e, err := u.readEnvironment()
	if err != nil {
		return Setting{}, err
	}
	proxy := e["HTTPS_PROXY"]
	if proxy.Value == "" {
		proxy = e["https_proxy"]
	}
	c := httpproxy.Config{HTTPSProxy: proxy.Value, NoProxy: e["NO_PROXY"].Value + "," + e["no_proxy"].Value}
	through, err := c.ProxyFunc()(&url.URL{Scheme: "https", Host: net.JoinHostPort(peer.String(), "2380")})
	if err != nil || through == nil {
		return Setting{}, err
	}
	return proxy, nil
}

// Environ returns the unit's variables as NAME=VALUE, to run K3s as systemd would. They may contain
// secrets.
func (u Unit) Environ() (out []string, err error) {
	e, err := u.readEnvironment()
	for _, name := range slices.Sorted(maps.Keys(e)) {
		out = append(out, name+"="+e[name].Value)
	}
	return out, err
}
