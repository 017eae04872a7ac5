package host

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"
)

// Settings are what K3s gets for its flags, by their long names: all values of
// one in K3s's order. Of a flag that takes one the last counts.
type Settings map[string][]Setting

// Setting is one value, and the file that has it or CommandLine. Variable is the one that
// has it there; empty for a flag. Alias is the flag's short name, if the owner used that.
type Setting struct{ Value, From, Variable, Alias string }

// CommandLine is where a Setting is from that no file has.
const CommandLine = "the command line"

// ReadSettings reads what K3s reads, without the drop-ins named: config.yaml, then
// the drop-ins in dir, config.yaml.d, in the order of their names' bytes. A later
// file takes the place of an earlier one, key by key, or adds to it with "key+"
// (K3s: pkg/configfilearg). With K3s's own reader of YAML, to which yes and on are
// true.
func ReadSettings(dir string, without ...string) (Settings, error) {
	files, err := dropIns(dir, without...)
	if err != nil {
		return nil, fmt.Errorf("host: K3s's settings: %w", err)
	}
	s := Settings{}
	for _, file := range slices.Insert(files, 0, strings.TrimSuffix(dir, ".d")) {
		if err := s.read(file); err != nil {
			return nil, fmt.Errorf("host: K3s's settings: %w", err)
		}
	}
	return s, nil
}

// dropIns returns the paths of the drop-ins in K3s's order, without those named.
func dropIns(dir string, without ...string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, d := range entries {
		if ext := strings.ToLower(filepath.Ext(d.Name())); !d.IsDir() && (ext == ".yaml" || ext == ".yml") && !slices.Contains(without, d.Name()) {
			files = append(files, filepath.Join(dir, d.Name()))
		}
	}
	return files, nil
}

// read adds one file; one that is not there says nothing.
func (s Settings) read(file string) error {
	data, err := readSmall(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var doc yaml.Node
	if err == nil {
		err = yaml.Unmarshal(data, &doc)
	}
	if err == nil && len(doc.Content) > 0 && doc.Content[0].Kind != yaml.MappingNode && doc.Content[0].ShortTag() != "!!null" {
		err = errors.New("it has no keys with values")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	if len(doc.Content) == 0 {
		return nil
	}
	for pair := range slices.Chunk(doc.Content[0].Content, 2) {
		name, adds := strings.CutSuffix(flagValue(pair[0]), "+")
		value := pair[1]
		if value.Kind == yaml.AliasNode {
			value = value.Alias
		}
		list := []*yaml.Node{value}
		if value.Kind == yaml.SequenceNode {
			list = value.Content
		}
		var values []Setting
		for _, v := range list {
			values = append(values, Setting{Value: flagValue(v), From: file, Alias: alias(name)})
		}
		kept := s[long(name)]
		if !adds { // to K3s, the short and the long name are different keys
			kept = slices.DeleteFunc(kept, func(v Setting) bool { return v.Alias == alias(name) })
		}
		s[long(name)] = append(kept, values...)
	}
	return nil
}

// flagValue is a value as K3s makes a flag's of it. K3s reads YAML 1.1, where yes without
// quotes is true and a date is text.
func flagValue(n *yaml.Node) string {
	var on bool
	var value any
	switch tag := n.ShortTag(); {
	case tag == "!!null":
		return ""
	case tag == "!!timestamp":
		value = n.Value
	case n.Style == 0 && n.Decode(&on) == nil:
		value = on
	case n.Decode(&value) != nil:
		value = n.Value
	}
	return strings.TrimSpace(fmt.Sprint(value))
}

// long is a flag's long name.
func long(name string) string {
	switch name {
	case "c":
		return "config"
	case "d":
		return "data-dir"
	case "i":
		return "node-ip"
	case "l":
		return "log"
	case "o":
		return "write-kubeconfig"
	case "s":
		return "server"
	case "t":
		return "token"
	}
	return name
}

// alias returns a flag's name if it is a short one, or "".
func alias(name string) string {
	if long(name) == name {
		return ""
	}
	return name
}

// switches take no value but one behind "=".
var switches = []string{"cluster-init", "disable-etcd", disableAPI, disableAgent, "disable-controller-manager", "disable-scheduler", "with-node-id"}

// Add adds what a unit's command line says, which K3s reads after all files.
func (s Settings) Add(args []string) {
	if i := slices.Index(args, "server"); i >= 0 {
		args = args[i:] // before it are k3s's name and what runs it
	}
	for i := 0; i < len(args); i++ {
		name := strings.TrimPrefix(strings.TrimPrefix(args[i], "-"), "-")
		if name == args[i] || name == "" {
			continue
		}
		name, value, given := strings.Cut(name, "=")
		switch {
		case given:
		case slices.Contains(switches, name) || i+1 == len(args) || strings.HasPrefix(args[i+1], "-") && !strings.HasSuffix(name, "-arg") && !slices.Contains(secretFlags, long(name)):
			value = "true"
		default:
			i++
			value = args[i]
		}
		s[long(name)] = append(s[long(name)], Setting{Value: value, From: CommandLine, Alias: alias(name)})
	}
}

// readSmall reads a file that is of at most maxFile bytes.
func readSmall(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(data) > maxFile {
		err = fmt.Errorf("larger than %d KiB", maxFile>>10)
	}
	return data, err
}

// Last is the value that counts of a flag that takes one; without any, nothing.
func (s Settings) Last(flag string) Setting {
	if n := len(s[flag]); n > 0 {
		return s[flag][n-1]
	}
	return Setting{}
}

// On reports whether a switch is on. With a value that is neither true nor false
// K3s does not start.
func (s Settings) On(flag string) (bool, error) {
	if len(s[flag]) == 0 {
		return false, nil
	}
	last := s.Last(flag)
	on, err := strconv.ParseBool(last.Value)
	if err != nil {
		return false, fmt.Errorf("host: K3s's settings: %s: %s is %q: want true or false", last.From, flag, last.Value)
	}
	return on, nil
}

// Overriding returns the drop-in in dir that names another server to join than Suffrage's file
// (k3sFile), because its name is later.
func (s Settings) Overriding(dir string) (flag string, by Setting) {
	if by := s.Last("server"); filepath.Dir(by.From) == filepath.Clean(dir) && filepath.Base(by.From) > k3sFile {
		return "server", by
	}
	return "", Setting{}
}

// Port is where a server takes others in, by its own settings; empty where they do not say.
func (s Settings) Port() string {
	for _, flag := range []string{"supervisor-port", "https-listen-port"} {
		if port := s.Last(flag).Value; port != "" && port != "0" {
			return port
		}
	}
	return ""
}

// Advertises reports whether the settings give the API server this address. Behind NAT no interface has it.
func (s Settings) Advertises(addr netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(s["advertise-address"], s["node-external-ip"]), func(v Setting) bool {
		return slices.Contains(strings.Split(v.Value, ","), addr.String())
	})
}

// maxElectionMillis is the longest election timeout with which etcd starts.
const maxElectionMillis = 50_000

// ElectionTimeout returns the election timeout that etcd-arg sets, or 0.
func (s Settings) ElectionTimeout() time.Duration {
	return time.Duration(s.etcdNumber("election-timeout", maxElectionMillis)) * time.Millisecond
}

// Quota returns the quota in bytes that etcd-arg sets, or 0.
func (s Settings) Quota() int64 { return s.etcdNumber("quota-backend-bytes", math.MaxInt64) }

// etcdNumber returns a number from 1 to most that etcd-arg sets, or 0. K3s splits each argument at
// the first "=", and the last one counts (ToConfigFile in pkg/daemons/executor).
func (s Settings) etcdNumber(name string, most int64) (number int64) {
	for _, arg := range s["etcd-arg"] {
		key, value, _ := strings.Cut(strings.TrimLeft(arg.Value, "-"), "=")
		if n, err := strconv.ParseInt(value, 10, 64); key == name && err == nil && n > 0 && n <= most {
			number = n
		}
	}
	return number
}
