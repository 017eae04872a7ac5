package observe

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/localetcd"
	"suffrage/membership/etcd"
)

// K3s is how to reach the embedded etcd that the K3s server on this host uses.
func K3s(k K3sSetup) (etcd.Config, error) {
	if err := hasEtcd(k); err != nil {
		return etcd.DefaultConfig(), err
	}
	return K3sServer(k)
}

// K3sServer is like K3s, but accepts a server with any datastore. Run can still look at its host.
func K3sServer(k K3sSetup) (etcd.Config, error) {
	c := etcd.DefaultConfig()
	if err := hasServer(k.DataDir); err != nil {
		return c, err
	}

	dir := filepath.Join(k.DataDir, "server", "tls", "etcd")
	c.Endpoints = localetcd.Endpoints()
	c.CA, c.Cert, c.Key = filepath.Join(dir, "server-ca.crt"), filepath.Join(dir, "client.crt"), filepath.Join(dir, "client.key")
	for _, f := range []string{c.CA, c.Cert, c.Key} {
		if _, err := there(f); err != nil {
			return c, err
		}
	}
	return c, nil
}

// hasServer returns an error unless K3s's server has its data here.
func hasServer(dataDir string) error {
	if datafence.IsSet(filepath.Join(dataDir, "server", "db", "etcd")) {
		return errors.New("this host has lost its vote, and runs no etcd: run this on a server")
	}

	for _, needed := range []struct{ dir, lack string }{
		{".", "there is no %s: this host runs no K3s, or with another --data-dir: name it with --k3s-data-dir"},
		{"server", "%s has no data of a K3s server: run this on a server, or name its --data-dir with --k3s-data-dir"},
	} {
		found, err := there(filepath.Join(dataDir, needed.dir))
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf(needed.lack, dataDir)
		}
	}
	return nil
}

// hasEtcd says which datastore K3s has here, where it is not the embedded etcd. The
// certificates in server/tls/etcd tell nothing: K3s always makes them.
func hasEtcd(k K3sSetup) error {
	if err := hasServer(k.DataDir); err != nil {
		return err
	}

	// K3s prefers etcd's log to its settings (assignManagedDriver in its pkg/cluster). Any other file may be left from before.
	below := func(file string) string { return filepath.Join(k.DataDir, "server", file) }
	if found, err := there(below("db/etcd/member/wal")); found || err != nil {
		return err
	}
	if external := k.describeExternal(); external != "" {
		return explainExternal(external, strings.HasPrefix(k.endpoint(), "http"))
	}

	for _, is := range []struct {
		file string
		err  error // nil where there is an etcd
	}{
		// A server with --disable-etcd has a way to the other servers' etcd at the same port.
		{below("etc/k3s-etcd-server-load-balancer.json"), nil},
		{k.sqliteFile(), fmt.Errorf("this K3s keeps its data in SQLite (%s), not in etcd: there are no votes to look at", k.sqliteFile())},
		// etcd-arg may move the log, or all of etcd's files. K3s writes config whenever it starts etcd.
		{below("db/etcd/member"), nil},
		{below("db/etcd/config"), nil},
	} {
		found, err := there(is.file)
		if err != nil {
			return err
		}
		if found {
			return is.err
		}
	}
	return advice.Errorf("%s has no files of an embedded etcd. If K3s runs with another --data-dir, name it with --k3s-data-dir. "+
		"If it has an external datastore that is an etcd, run: %s, "+
		"with K3s's --datastore-endpoint, --datastore-cafile, --datastore-certfile and --datastore-keyfile. Other databases have no votes to look at",
		k.DataDir, observeElsewhere)
}

var observeElsewhere = advice.Run("suffrage observe --endpoints URL --cacert FILE --cert FILE --key FILE")

func explainExternal(database string, isEtcd bool) error {
	if !isEtcd {
		return fmt.Errorf("K3s keeps its data in an external datastore (%s), so there are no votes to look at", database)
	}
	return advice.Errorf("K3s keeps its data in an external datastore (%s). To look at that, take the values of K3s's "+
		"--datastore-endpoint, --datastore-cafile, --datastore-certfile and --datastore-keyfile, and run: %s", database, observeElsewhere)
}

func there(path string) (bool, error) {
	switch _, err := os.Stat(path); {
	case err == nil:
		return true, nil
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case errors.Is(err, fs.ErrPermission):
		return false, fmt.Errorf("%w: K3s's files belong to root: run this with sudo", err)
	default:
		return false, err
	}
}
