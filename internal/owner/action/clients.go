package action

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/scope"
	"suffrage/internal/show/view/dbview"
	"suffrage/membership/etcd"
)

// NewClient is a request for a client certificate.
type NewClient struct {
	Name, Prefix string
	// Dir gets the client's files.
	Dir      string
	Validity time.Duration
}

// AddClient gives a client access to a key prefix, and writes its files. If the directory has the key of
// this client, that key stays, so the client need not be stopped.
func AddClient(ctx context.Context, f *fleet.Client, actor Actor, n NewClient) (r dbview.ClientAdded, err error) {
	if !text.IsHostName(n.Name) {
		return r, config.Invalid(fmt.Errorf("name %.80q: use up to 63 small letters, digits and hyphens", n.Name))
	}
	if _, err := scope.Parse(n.Prefix); err != nil {
		return r, config.Invalid(err)
	}
	if n.Dir, err = filepath.Abs(n.Dir); err != nil {
		return r, err
	}
	all, err := waitForEndpoints(ctx, f)
	if err != nil {
		return r, err
	}
	r = dbview.ClientAdded{Endpoints: all.Endpoints, CAFile: filepath.Join(n.Dir, "ca.crt"), CertFile: filepath.Join(n.Dir, "client.crt"), KeyFile: filepath.Join(n.Dir, "client.key")}
	key, isNew, err := clientKey(n.Name, r.KeyFile, all.Clients)
	if err != nil {
		return r, config.Invalid(err)
	}
	cert, err := key.Certificate(n.Name, n.Validity)
	if err != nil {
		return r, config.Invalid(err)
	}
	authorities, newest, err := loadAuthorities(f)
	if err != nil {
		return r, err
	}
	if sameDir(n.Dir, f.Settings.Dir) {
		return r, config.Invalid(fmt.Errorf("%s has this host's own files: choose another --dir", n.Dir))
	}
	if old, err := identity.LoadClientAuthorities(r.CAFile); isNew && err == nil && !slices.EqualFunc(old, authorities, (*x509.Certificate).Equal) {
		return r, config.Invalid(fmt.Errorf("%s exists, and is not the fleet's: choose another --dir", r.CAFile))
	}
	r.Client = etcd.Client{Name: n.Name, Prefix: n.Prefix, Fingerprint: key.Fingerprint().String(), CA: newest,
		NotAfter: time.Now().Add(n.Validity).UTC().Truncate(time.Second)}
	if r.Ed25519 = !key.IsECDSA(); !r.Ed25519 {
		var pinned []*x509.Certificate
		pinned, r.Client.Pins = pinEndpoints(all.Endpoints)
		authorities = append(authorities, pinned...)
	}
	err = durable.MkdirPublic(n.Dir) // the client's user must reach the files
	if err == nil {
		err = errors.Join(durable.WriteFile(r.CAFile, identity.EncodeCertificates(authorities...), 0o644), durable.WriteFile(r.CertFile, cert, 0o644))
	}
	if err == nil && isNew {
		err = key.Save(r.KeyFile)
	}
	if err != nil {
		return r, fmt.Errorf("the files of client %s cannot be written: %w; choose another --dir", n.Name, err)
	}
	call, cancel := f.WithTimeout(ctx)
	defer cancel()
	err = etcd.SaveClient(call, f.KV, r.Client, actor.historyEntry(fmt.Sprintf("client add %s --prefix %s", n.Name, n.Prefix)))
	if errors.Is(err, etcd.ErrClientExists) {
		return r, fmt.Errorf("somebody else has just added a client %s: choose another name", n.Name)
	}
	return r, f.ExplainWrite(err)
}

// pinEndpoints returns the certificates that clients without Ed25519 must trust, and a pin for each endpoint.
func pinEndpoints(endpoints []etcd.ClientEndpoint) (certs []*x509.Certificate, pins string) {
	var all []string
	for _, e := range endpoints {
		if cert, err := identity.ParseCertificate([]byte(e.Certificate)); err == nil && !cert.IsCA {
			certs = append(certs, cert)
		}
		all = append(all, e.Pin())
	}
	return certs, strings.Join(all, " ")
}

func sameDir(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// clientKey returns the client's key from its file, or a new one for a new client. It never gives a key
// its access back, because that key may have been removed after a leak.
func clientKey(name, file string, clients []etcd.Client) (key *identity.ClientKey, isNew bool, err error) {
	i := slices.IndexFunc(clients, func(c etcd.Client) bool { return c.Name == name })
	key, err = identity.LoadClientKey(file)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case err != nil && !missing:
		return nil, false, err
	case i >= 0 && (missing || key.Fingerprint().String() != clients[i].Fingerprint):
		return nil, false, advice.Errorf("client %s exists, and its key is not in %s\n  → name its directory with --dir, or run: %s",
			name, file, advice.Run("suffrage client remove %s", name))
	case i >= 0:
		return key, false, nil
	case !missing:
		return nil, false, fmt.Errorf("%s exists, and is not the key of a client %s\n  → choose another --dir, or run: rm %s", file, name, text.ShellQuote(file))
	case len(clients) >= etcd.MaxClients:
		return nil, false, advice.Errorf("the fleet has %d clients, which is the limit\n  → %s", len(clients), advice.Run("suffrage client remove NAME"))
	}
	key, err = identity.GenerateClientKey()
	return key, true, err
}

// waitForEndpoints reads the clients. An agent that has just started needs a moment to list its endpoint.
func waitForEndpoints(ctx context.Context, f *fleet.Client) (etcd.Clients, error) {
	if f.Settings.Distro().Embedded || f.Settings.Agentless() {
		return etcd.Clients{}, config.Invalid(errors.New("clients need a fleet with agents, and an etcd that is not part of K3s: see docs/6-other/endpoint.md"))
	}
	defer f.Progress.IfSlow("Waiting for a host that serves clients")()
	for range 20 {
		if all, err := loadClients(ctx, f); err != nil || len(all.Endpoints) > 0 {
			return all, err
		}
		poll.Sleep(ctx, 200*time.Millisecond)
	}
	return etcd.Clients{}, advice.Errorf("no host serves clients\n  → on two or more hosts: %s", dbview.ServeClients)
}

func loadClients(ctx context.Context, f *fleet.Client) (all etcd.Clients, err error) {
	err = f.Call(ctx, func(ctx context.Context) error {
		all, err = etcd.LoadClients(ctx, clientv3.RetryKVClient(f.KV))
		return err
	})
	return all, err
}

// loadAuthorities returns the CAs that sign the endpoints' certificates, and the fingerprint of the newest.
func loadAuthorities(f *fleet.Client) (all []*x509.Certificate, newest string, err error) {
	if all, err = identity.LoadAuthorities(filepath.Join(f.Settings.Dir, "ca.crt")); err != nil {
		return nil, "", err
	}
	fingerprint, err := identity.FingerprintOf(slices.MaxFunc(all, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) }).PublicKey)
	return all, fingerprint.String(), err
}

// ListClients returns the clients and their endpoints. It changes nothing.
func ListClients(ctx context.Context, f *fleet.Client) (dbview.ClientList, error) {
	all, err := loadClients(ctx, f)
	list := dbview.ClientList{Clients: all.Clients, Endpoints: all.Endpoints}
	if err == nil && len(all.Clients) > 0 {
		_, list.CA, err = loadAuthorities(f)
	}
	return list, err
}

// RemoveClient ends a client's access.
func RemoveClient(ctx context.Context, f *fleet.Client, actor Actor, name string) (etcd.Client, error) {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	c, err := etcd.RemoveClient(ctx, f.KV, name, actor.historyEntry("client remove "+name))
	if errors.Is(err, etcd.ErrNoClient) {
		return c, config.Invalid(advice.Errorf("there is no client %.80q: see %s", name, advice.Run("suffrage client list")))
	}
	return c, f.ExplainWrite(err)
}
