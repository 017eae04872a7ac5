package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"suffrage/internal/config"
	"suffrage/internal/durable"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/membership/host"
)

// A K3s server on Suffrage's etcd reaches it through the datastore endpoint of its own host.
const (
	endpointAddress = "127.0.0.1:2379" // as in endpointSocket
	endpointSocket  = "suffrage-endpoint.socket"
	// datastoreDropIn tells K3s's server to use the endpoint.
	datastoreDropIn = "90-suffrage-datastore.yaml"
)

// forK3sFlag is the flag of Options.ForK3s.
const forK3sFlag = "--for-k3s"

func datastoreDropInFile(s settings.Settings) string {
	return filepath.Join(s.K3s.ConfigDir, datastoreDropIn)
}

// checkNewK3s refuses a host whose K3s has data. With the drop-in it would start on an empty datastore.
// If it has an etcd, it would ignore the drop-in without a word.
func (e *installer) checkNewK3s(ctx context.Context) error {
	root := e.finder.root
	if pathExists(root, datastoreDropInFile(e.s)) {
		return nil
	}
	given, err := host.ReadSettings(filepath.Join(root, e.s.K3s.ConfigDir))
	if err != nil {
		return err
	}
	dataDir := e.s.K3s.DataDir
	if dir := given.Last("data-dir").Value; dir != "" {
		dataDir = dir
	}
	k, err := e.finder.find(ctx)
	switch other := given.Last("datastore-endpoint"); {
	case err != nil:
		return err
	case other.Value != "":
		return fmt.Errorf("nothing was changed: K3s on %s has another datastore\n  → Take datastore-endpoint out of %s, or leave %s out", e.s.Host, other.From, forK3sFlag)
	case k != nil && k.role == host.K3sAgent:
		return fmt.Errorf("nothing was changed: K3s runs on %s as an agent, which needs no datastore\n  → Leave %s out", e.s.Host, forK3sFlag)
	case k != nil, e.s.Distro().Embedded, pathExists(root, dataDir, "server", "db"):
		return fmt.Errorf("nothing was changed: K3s on %s has data already, and %s is for a new K3s\n  → Leave %[2]s out. To move its data afterwards, see docs/6-other/adopt.md", e.s.Host, forK3sFlag)
	}
	return nil
}

// previewDatastore is what serveDatastore would do.
func (e *installer) previewDatastore() []string {
	if !e.ForK3s {
		return nil
	}
	return []string{"serve the datastore endpoint, and make K3s's certificate for it", "write " + datastoreDropInFile(e.s)}
}

// describeK3sInstall says how to go on after serveDatastore.
func (e *installer) describeK3sInstall() string {
	if !e.ForK3s {
		return ""
	}
	return "When etcd runs, install K3s's server here. Give every server the same K3S_TOKEN.\n"
}

// serveDatastore sets up the endpoint and K3s's drop-in on a prepared host. It may stop the agent.
func serveDatastore(ctx context.Context, path string) error {
	s, err := settings.Load(path)
	if err != nil {
		return err
	}
	if s.Endpoint.Listen == "" {
		s.Endpoint.Listen = endpointAddress
		if err := editSettings(path, map[string]string{"endpoint.listen": endpointAddress}); err != nil {
			return err
		}
	}
	if !pathExists(s.Dir, settings.DatastoreCert) {
		if _, err := IssueDatastoreCert(s.Dir, standby.Kept(s.Data), s.Host, identity.DefaultValidity, false); err != nil {
			return err
		}
	}
	if err := ensureEndpointTrust(s); err != nil {
		return err
	}
	if s.Endpoint.Listen == endpointAddress && systemctl(ctx, "is-active", "--quiet", endpointSocket) != nil {
		if err := systemctl(ctx, "stop", agentUnit); err != nil { // a socket starts before its service
			return err
		}
		if err := enableUnit(ctx, endpointSocket); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(s.K3s.ConfigDir, 0o755); err != nil {
		return err
	}
	return durable.WriteFile(datastoreDropInFile(s), []byte(renderDatastoreDropIn(s)), 0o644)
}

func renderDatastoreDropIn(s settings.Settings) string {
	return fmt.Sprintf(`# Written by Suffrage. K3s keeps its data in the fleet's etcd.
# Without this file it would start an empty datastore of its own.
datastore-endpoint: %q
datastore-cafile: %q
datastore-certfile: %q
datastore-keyfile: %q
`, "https://"+s.Endpoint.Listen, filepath.Join(s.Dir, identity.EndpointTrustFile), filepath.Join(s.Dir, settings.DatastoreCert), filepath.Join(s.Dir, settings.DatastoreKey))
}

// editSettings sets keys in a settings file.
func editSettings(path string, set map[string]string) error {
	data, _, err := readOwnFile(path)
	if err != nil {
		return err
	}
	if data, err = withKeys(path, data, set); err != nil {
		return err
	}
	return writeSettings(path, data)
}

// withKeys returns the text of a settings file with these keys set. An empty value removes its key.
func withKeys(path string, data []byte, set map[string]string) (_ []byte, err error) {
	for _, key := range (settings.Change{Set: set}).Keys() {
		var value *string
		if set[key] != "" {
			value = new(set[key])
		}
		if data, err = config.Edit(path, data, &settings.Settings{}, key, value); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// writeSettings replaces a settings file, and keeps its owner and mode.
func writeSettings(path string, data []byte) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	w := durable.Writer{Prepare: func(temp *os.File) error { return temp.Chown(ownerOf(info)) }}
	return w.WriteFile(path, data, info.Mode().Perm())
}

// stopServingDatastore undoes serveDatastore, apart from the settings, and says what it did.
func stopServingDatastore(ctx context.Context, s settings.Settings) (did []string, err error) {
	if systemctl(ctx, "is-enabled", "--quiet", endpointSocket) == nil { // it would start the agent again
		if err := systemctl(ctx, "disable", "--quiet", "--now", endpointSocket); err != nil {
			return nil, err
		}
		did = append(did, "stop and disable "+endpointSocket)
	}
	if !pathExists(datastoreDropInFile(s)) {
		return did, nil
	}
	files := []string{filepath.Join(unitDir, endpointSocket), filepath.Join(s.Dir, settings.DatastoreCert), filepath.Join(s.Dir, settings.DatastoreKey),
		filepath.Join(s.Dir, identity.EndpointTrustFile), datastoreDropInFile(s)}
	for _, file := range files {
		if !pathExists(file) {
			continue
		}
		if err := errors.Join(os.Remove(file), durable.Sync(filepath.Dir(file))); err != nil {
			return did, err
		}
		did = append(did, "remove "+file)
	}
	return did, nil
}

// checkDatastoreUnused refuses to take the endpoint away from a K3s that has run with it.
func checkDatastoreUnused(ctx context.Context, s settings.Settings) error {
	if !pathExists(datastoreDropInFile(s)) {
		return nil
	}
	if k, err := (k3sFinder{systemd: standby.Bus("")}).find(ctx); err != nil || k == nil && !pathExists(k3sTokenFile(s)) {
		return err
	}
	return fmt.Errorf("K3s on %s keeps its data in the fleet's etcd, and would lose them\n  → To give K3s its data back: sudo suffrage cluster release\n  → Or first uninstall K3s here: sudo k3s-uninstall.sh", s.Host)
}
