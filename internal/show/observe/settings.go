package observe

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
)

// K3sSetup is where the K3s server on this host keeps its data, and how it is set up.
type K3sSetup struct {
	DataDir string
	// settings are nil if they cannot be read.
	settings k3sconfig.Settings
}

// FindK3s reads K3s's settings. dataDir overrides theirs unless it is empty.
func FindK3s(ctx context.Context, dataDir string) K3sSetup {
	return readSetup(ctx, Options{}.findK3sUnit(), dataDir)
}

func readSetup(ctx context.Context, unit k3sUnit, dataDir string) K3sSetup {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	file, err := unit.K3sUnit(ctx)
	if err != nil { // only K3s's files count then
		file = k3sconfig.Unit{EnvironmentFiles: []string{}}
	}

	settings, err := file.Settings(distro.K3s.Paths.ConfigDir)
	if err != nil {
		settings = nil
	}
	return K3sSetup{DataDir: cmp.Or(dataDir, standby.K3sDataDir(file, settings)), settings: settings}
}

// canJoin reports whether K3s would join other servers at a start without its datastore.
func (k K3sSetup) canJoin() bool {
	h := standby.Host{K3s: &standby.K3s{DataDir: k.DataDir, ConfigDir: distro.K3s.Paths.ConfigDir}}
	return len(h.CheckK3sCanJoin(k.settings)) == 0
}

func (k K3sSetup) endpoint() string { return k.settings.Last("datastore-endpoint").Value }

// sqliteFile returns the file that K3s would use as an SQLite database.
func (k K3sSetup) sqliteFile() string {
	source, isSQLite := strings.CutPrefix(k.endpoint(), "sqlite://")
	file, _, _ := strings.Cut(strings.TrimPrefix(source, "file:"), "?")
	switch {
	case !isSQLite || file == "":
		return filepath.Join(k.DataDir, "server", "db", "state.db")
	case filepath.IsAbs(file):
		return file
	}
	return filepath.Join(k.DataDir, "server", file) // K3s's server works in this folder
}

var (
	// mysqlAddress is in an endpoint such as mysql://user:password@tcp(host:3306)/name.
	mysqlAddress = regexp.MustCompile(`@tcp\(([\w.:\[\]-]+)\)/`)
	// databaseKinds are by the scheme of an endpoint.
	databaseKinds = map[string]string{
		"postgres": "PostgreSQL", "postgresql": "PostgreSQL", "mysql": "MySQL", "nats": "NATS", "http": "etcd", "https": "etcd",
	}
)

// describeExternal names the database of datastore-endpoint without its secrets, or returns "" if there is none.
func (k K3sSetup) describeExternal() string {
	endpoint := k.endpoint()
	scheme, _, _ := strings.Cut(endpoint, "://")
	if endpoint == "" || scheme == "sqlite" {
		return ""
	}

	kind := cmp.Or(databaseKinds[scheme], "the database")
	if m := mysqlAddress.FindStringSubmatch(endpoint); m != nil {
		return kind + " at " + m[1]
	}

	// A part of a password that lacks its escapes could pass for the host.
	first, _, _ := strings.Cut(endpoint, ",")
	u, err := url.Parse(first)
	hasUser := err == nil && u.User != nil
	if err != nil || u.Host == "" || strings.Contains(endpoint, "@") && (!hasUser || strings.Count(endpoint, "@") > 1) {
		return kind
	}
	return kind + " at " + addressOf(first)
}
