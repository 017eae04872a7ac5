package k3sconfig

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"suffrage/fitness"
	"suffrage/internal/base/datafence"
	"suffrage/internal/k3s/k3scarry"
)

const (
	// maxCarriedFile and maxCarriedFiles limit one file, and all files of a bundle, in bytes.
	maxCarriedFile, maxCarriedFiles = 8 << 20, 16 << 20
	// maxManifests limits the number of manifests in a bundle.
	maxManifests = 200
	// MaxBundle limits the JSON of a Bundle, in bytes.
	MaxBundle = 2 * maxCarriedFiles
	// unlistedManifests is the key for manifests that are too many, or whose names cannot be read or reported.
	unlistedManifests = "manifests"
)

// Bundle has the cluster-wide settings of a K3s server, the files that they name, and the owner's
// manifests. It contains secrets. Only its Facts may be logged or reported.
type Bundle struct {
	// Items are by key: "disable", "kube-apiserver-arg=audit-policy-file", "manifests/app.yaml".
	Items map[string]Item `json:"items"`
	// EtcdOnly says that the server runs no API server. It may lack settings then.
	EtcdOnly bool `json:"etcd_only,omitempty"`
	// Lasting has the items of each list that the server has on its command line or under "KEY+". A new list in
	// config.yaml does not replace them.
	Lasting map[string][]string `json:"lasting,omitempty"`

	fixed, own, unknown, carried []string // see fitness.K3sCarry
	// macKey keys the digests. All servers have the same one, and no report has it.
	macKey []byte
}

// Item is one setting or manifest.
type Item struct {
	Values []Value `json:"values,omitempty"`
	// Manual says that it cannot travel. It has no values then.
	Manual bool `json:"manual,omitempty"`
}

// Value is one value of a flag. If it names a file, Text is what comes before the path.
type Value struct {
	Text string `json:"text,omitempty"`
	File []byte `json:"file,omitzero"`
}

// Facts returns the bundle's keys with digests of their values, so that other hosts can compare settings without
// seeing a secret.
func (b Bundle) Facts() *fitness.K3sCarry {
	f := &fitness.K3sCarry{Digests: map[string]string{}, Fixed: b.fixed, Own: b.own, Unknown: b.unknown, Carried: b.carried}
	for key, item := range b.Items {
		_, public := equalFlags[key]
		switch {
		case item.Manual:
			f.Digests[key] = k3scarry.NotCarried
		case public, strings.HasPrefix(key, k3scarry.SANPrefix):
			f.Digests[key] = item.digest(nil)
		case key == k3scarry.TokenKey, len(b.macKey) == 0:
			f.Digests[key] = k3scarry.AnyValue
		default:
			f.Digests[key] = item.digest(b.macKey)
		}
	}
	return f
}

// digest returns an HMAC of the item's values as "KIND:HASH". The kind identifies the key, so hosts with
// different keys are not compared.
func (i Item) digest(key []byte) string {
	mac := hmac.New(sha256.New, key)
	kind := mac.Sum(nil)
	for _, v := range i.Values {
		fmt.Fprintf(mac, "%q %d ", v.Text, len(v.File))
		mac.Write(v.File)
	}
	return fmt.Sprintf("%.2x:%.8x", kind, mac.Sum(nil))
}

// DecodeBundle reads what another host sent. Its errors quote nothing of it.
func DecodeBundle(r io.Reader) (b Bundle, err error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxBundle+1))
	switch {
	case err != nil:
		return b, err
	case len(data) > MaxBundle:
		return b, fmt.Errorf("its settings are larger than %d MiB", MaxBundle>>20)
	case json.Unmarshal(data, &b) != nil, b.Items == nil:
		return Bundle{}, errors.New("its answer has no settings of K3s: run the same version of Suffrage on all hosts")
	}
	return b, nil
}

// Bundle collects the cluster-wide settings, files and manifests that K3s's server would start with. configDir
// and dataDir are k3s.config_dir and k3s.data_dir.
func (u Unit) Bundle(configDir, dataDir string) (Bundle, error) {
	r, err := u.readAllSources(configDir)
	if err != nil {
		return Bundle{}, err
	}
	record, _ := readCarriedRecord(u.underRoot(configDir)) // without it, carried lists count as unknown

	s := r.settings
	c := u.newCollector(s, dataDir)
	c.own, c.unknown, c.Lasting = s.ownKeys(), s.unknownFlags(), r.findLasting(record)
	c.EtcdOnly, _ = s.On(DisableAPI) // K3s does not start with an invalid value
	c.addSettings()
	if c.addManifests() != nil { // without facts, the controller would take this agent for an older one
		c.addValue(unlistedManifests, Value{}, false)
	}
	if err := c.markFixedByLaterDropIns(u.underRoot(configDir)); err != nil {
		return Bundle{}, fmt.Errorf("host: K3s's settings: %w", err)
	}
	c.listCarried()
	slices.Sort(c.fixed)
	c.fixed = slices.Compact(c.fixed)
	return c.Bundle, nil
}

// collector fills a Bundle from a host's files.
type collector struct {
	Bundle
	unit      Unit
	settings  Settings
	serverDir string
	bytesLeft int // bytes of files that still fit
}

func (u Unit) newCollector(s Settings, dataDir string) *collector {
	c := &collector{unit: u, settings: s, serverDir: filepath.Join(dataDir, "server"), bytesLeft: maxCarriedFiles}
	c.Items = map[string]Item{}

	// The digests must not help to guess a weak secret. So their key is one that K3s generated.
	c.macKey, _ = readSmallFile(u.underRoot(filepath.Join(c.serverDir, "tls", "server-ca.key"))) // an agent has none
	return c
}

// addSettings adds the tokens and the cluster-wide flags.
func (c *collector) addSettings() {
	for _, flag := range secretFileFlags {
		c.addToken(flag)
	}
	for _, flag := range slices.Sorted(maps.Keys(c.settings)) {
		c.addFlag(flag)
	}
}

// addValue appends a value to an item. If the value cannot travel, the whole item cannot. A value counts
// once, because the owner may add to config.yaml what carriedFile has already.
func (c *collector) addValue(key string, v Value, travels bool) {
	if item := c.Items[key]; travels && !item.Manual {
		others := slices.DeleteFunc(item.Values, func(o Value) bool { return o.Text == v.Text && bytes.Equal(o.File, v.File) })
		c.Items[key] = Item{Values: append(others, v)}
	} else {
		c.Items[key] = Item{Manual: true}
	}
}

// listCarried notes the items whose values are in carriedFile.
func (c *collector) listCarried() {
	for flag, values := range c.settings {
		for _, v := range values {
			_, isItem := c.Items[settingKey(flag, v.Value)]
			if isItem && (filepath.Base(v.From) == carriedFile || isCarriedVariablesFile(v.From)) {
				c.carried = append(c.carried, settingKey(flag, v.Value))
			}
		}
	}
	slices.Sort(c.carried)
	c.carried = slices.Compact(c.carried)
}

// markFixedByCommandLine marks a key as fixed if the command line sets it, because no drop-in can override that.
func (c *collector) markFixedByCommandLine(key string, settings ...Setting) {
	if slices.ContainsFunc(settings, func(v Setting) bool { return v.From == CommandLine }) {
		c.fixed = append(c.fixed, key)
	}
}

// reportableFlag matches the names of unknown flags that may appear in a report.
var reportableFlag = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,79}$`)

// addFlag adds a flag to the bundle if it is cluster-wide. Each name in tls-san and each argument of a component
// is an item of its own.
func (c *collector) addFlag(flag string) {
	values := c.settings[flag]
	switch fallback, carried := defaultOf(flag); {
	case len(values) == 0:
	case carried:
		c.addWholeFlag(flag, fallback)
	case flag == sanFlag:
		for _, name := range strings.Split(c.settings.CanonicalValue(flag), ",") {
			if reportablePath.MatchString(name) {
				c.Items[k3scarry.SANPrefix+name] = Item{Values: []Value{{Text: name}}}
			}
		}
	case slices.Contains(argumentFlags, flag):
		for _, v := range values {
			c.addArgument(flag, v)
		}
	case !IsKnownFlag(flag) && reportableFlag.MatchString(flag) && !c.hasDatastore():
		c.addValue(flag, Value{}, false) // an older server requires its unknown keys of a standby
	}
}

// hasDatastore reports whether K3s has etcd's data on this host.
func (c *collector) hasDatastore() bool {
	has, _ := datafence.HasDatastore(c.unit.underRoot(filepath.Join(c.serverDir, "db", "etcd"))) // a standby may keep the empty folder
	return has
}

// addWholeFlag adds a cluster-wide flag as one item, unless it is empty or has its default.
func (c *collector) addWholeFlag(flag, fallback string) {
	c.markFixedByCommandLine(flag, c.settings[flag]...)
	value, fromVariable := c.settings.CanonicalValue(flag), c.settings.Last(flag).Variable != ""
	if network := c.settings.CanonicalValue("service-cidr"); flag == "cluster-dns" && network != "" && network != equalFlags["service-cidr"] {
		fallback = "" // the default follows service-cidr
	}
	switch s3, _ := c.settings.On("etcd-s3"); {
	case value == "", value == fallback:
	case fromVariable && strings.HasPrefix(flag, "etcd-s3-") && !s3: // the AWS variables are for something else
	case fromVariable && flag == s3SessionFlag: // K3s would publish the flag in the Node's annotation k3s.io/node-args
		c.addValue(flag, Value{}, false)
	case flag == s3CAFlag && !hasOnlyInlineCertificates(value):
		content, err := c.readNamedFile(value)
		c.addValue(flag, Value{File: content}, err == nil)
	default:
		c.addValue(flag, Value{Text: value}, true)
	}
}

// hasOnlyInlineCertificates reports whether a value of s3CAFlag has only PEM in base64, and no path.
func hasOnlyInlineCertificates(value string) bool {
	return !slices.ContainsFunc(strings.Fields(value), func(ca string) bool { return !strings.HasPrefix(ca, "LS0t") })
}

// argumentKey returns the bundle's key for a component's argument, such as "etcd-arg=election-timeout", and how
// the argument travels.
func argumentKey(flag, text string) (string, argumentKind) {
	name, kind := classifyArgument(text)
	return flag + "=" + name, kind
}

// addArgument adds a component's argument to the bundle, with the file that it names. It skips one that belongs
// to this host.
func (c *collector) addArgument(flag string, v Setting) {
	key, kind := argumentKey(flag, v.Value)
	text := strings.TrimPrefix(v.Value, "--")
	switch kind {
	case hostArgument:
		return
	case fileArgument:
		name, path, _ := strings.Cut(text, "=")
		content, err := c.readNamedFile(path)
		c.addValue(key, Value{Text: name + "=", File: content}, err == nil && !namesOtherFiles(name, content))
	default:
		if flag == "etcd-arg" && strings.Contains(text, "=") {
			delete(c.Items, key) // etcd gets only the last value: see etcdNumber
		}
		c.addValue(key, Value{Text: text}, kind == plainArgument)
	}
	c.markFixedByCommandLine(key, v)
}

// addToken adds a token to the bundle as a file, whether a flag has the token itself or its path.
func (c *collector) addToken(flag string) {
	secret, err := []byte(c.settings.Last(flag).Value), error(nil)
	if path := c.settings.Last(flag + "-file").Value; path != "" {
		secret, err = c.readNamedFile(path)
	}
	switch secret = bytes.TrimSpace(secret); {
	case err != nil && flag == k3scarry.TokenKey: // the new server tries its own
	case err != nil, len(secret) > 0:
		c.addValue(flag, Value{File: secret}, err == nil)
	}
	if flag != k3scarry.TokenKey {
		c.markFixedByCommandLine(flag, c.settings.Last(flag))
	}
	if flag != k3scarry.TokenKey || len(secret) > 0 { // a carried token is a file, which overrides --token
		c.markFixedByCommandLine(flag, c.settings.Last(flag+"-file"))
	}
}

// readNamedFile reads a file that a setting names. A relative path begins in K3s's server folder, where K3s
// runs. It refuses the folders with K3s's own keys.
func (c *collector) readNamedFile(path string) ([]byte, error) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(c.serverDir, path)
	}
	path = c.unit.underRoot(path)
	dir, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"cred", "tls"} {
		keys, err := filepath.EvalSymlinks(c.unit.underRoot(filepath.Join(c.serverDir, name)))
		if err == nil && strings.HasPrefix(dir+"/", keys+"/") {
			return nil, fs.ErrPermission
		}
	}
	return c.readWithinLimit(os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0))
}

// readManifest reads a file in the manifests folder, if it fits into the bundle.
func (c *collector) readManifest(root *os.Root, name string) ([]byte, error) {
	return c.readWithinLimit(root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0))
}

// readWithinLimit reads and closes a regular file that fits into the bundle.
func (c *collector) readWithinLimit(f *os.File, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() > int64(min(maxCarriedFile, c.bytesLeft)) {
		return nil, cmp.Or(err, fs.ErrInvalid)
	}
	content := make([]byte, info.Size())
	c.bytesLeft -= len(content)
	_, err = io.ReadFull(f, content)
	return content, err
}

// reportablePath matches the names of manifests and hosts that may appear in a report.
var reportablePath = regexp.MustCompile(`^[\w .@+=,:~()*/-]{1,150}$`)

// addManifests adds the owner's manifests. It follows no symbolic link within their folder.
func (c *collector) addManifests() error {
	root, err := os.OpenRoot(c.unit.underRoot(filepath.Join(c.serverDir, "manifests")))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer root.Close()
	count := 0
	return fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		opaque := err != nil || d.Type()&fs.ModeSymlink != 0 // it may be a folder with manifests
		if !opaque && (d.IsDir() || !isOwnersManifest(name)) {
			return nil
		}
		key := k3scarry.ManifestPrefix + name
		switch count++; {
		case count > maxManifests, !reportablePath.MatchString(name):
			c.addValue(unlistedManifests, Value{}, false)
			return nil
		case opaque:
			c.addValue(key, Value{}, false)
		default:
			content, err := c.readManifest(root, name)
			if isPackagedGatewayChart(name, content) {
				count--
				return nil
			}
			c.addValue(key, Value{File: content}, err == nil)
		}
		c.fixed = append(c.fixed, key) // Suffrage replaces no manifest
		return nil
	})
}

// markFixedByLaterDropIns marks the cluster-wide flags as fixed that a drop-in after carriedFile sets, because
// it would override the carried value.
func (c *collector) markFixedByLaterDropIns(dir string) error {
	files, err := listDropIns(dir)
	r := newSettingsReader(c.unit)
	err = errors.Join(err, r.addFiles(slices.DeleteFunc(files, func(file string) bool { return filepath.Base(file) <= carriedFile })))
	later := r.settings
	if _, known := c.Items[k3scarry.TokenKey]; known && later.Last("token-file").Value != "" {
		c.fixed = append(c.fixed, k3scarry.TokenKey)
	}
	for flag := range later {
		flag = strings.TrimSuffix(flag, "-file")
		if _, carried := defaultOf(flag); carried || flag == sanFlag || flag == "agent-token" || slices.Contains(argumentFlags, flag) {
			c.fixed = append(c.fixed, flag)
		}
	}
	return err
}
