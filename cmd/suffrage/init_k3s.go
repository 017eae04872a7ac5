package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/deploy"
	"suffrage/internal/admission"
	"suffrage/internal/apiserver"
	"suffrage/internal/config"
	"suffrage/internal/distro"
	"suffrage/internal/identity"
	"suffrage/internal/standby"
)

// onK3s makes suffrage init begin a fleet whose etcd K3s runs.
func (e *entering) onK3s() error {
	switch {
	case e.k3s == nil:
		return fmt.Errorf("%s has flavour: k3s, and K3s does not run on this host: start it, then run the same command again", e.path)
	case !e.k3s.server:
		return errors.New("on this host K3s runs as an agent, without etcd: run 'sudo suffrage init' on a K3s server. It prints the line for this host")
	case e.c.Flags().Changed("voters"):
		return config.Invalid(errors.New("K3s runs etcd here, and its votes stay as they are: leave --voters out"))
	}
	if _, err := os.Stat(e.s.HostList().Roster); err == nil {
		return fmt.Errorf("%s is in a fleet that was set up by hand, and that fleet keeps working. To make one that hosts join with one line, move %s and %s away on every host, then run the same command again",
			e.s.Host, e.s.HostList().Roster, e.path)
	}
	return e.withK3s()
}

// adminConfig returns the credentials of K3s's own administrator on a server.
func adminConfig(k distro.Paths) (*rest.Config, error) {
	return apiserver.Config{Kubeconfig: filepath.Join(k.DataDir, "server", "cred", "admin.kubeconfig")}.Server()
}

// accessTime is how long Kubernetes may take to know new rules.
const accessTime = 30 * time.Second

// access gives Suffrage its permissions in Kubernetes, by K3s's own administrator, and makes the tokens of the
// authority and of this host. From then on the authority renews them.
func (e *entering) access() error {
	admin, err := adminConfig(e.s.K3s)
	if err != nil {
		return fmt.Errorf("no API server on this host: %w: run 'sudo suffrage init' on a K3s server that has one", err)
	}
	rules, err := deploy.K3s()
	if err != nil {
		return err
	}
	ctx := e.c.Context()
	if err := apiserver.Apply(ctx, admin, rules); err != nil {
		return fmt.Errorf("give Suffrage its permissions in Kubernetes: %w; then run the same command again", err)
	}
	issuer := issuerIn(e.s.AuthorityDir())
	if err := issuer.Begin(ctx, admin, e.k3s.url(), identity.DefaultValidity); err != nil {
		return err
	}
	var own []byte
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		if own, err = issuer.Issue(ctx, identity.DefaultValidity); err == nil {
			break
		}
		if time.Since(began) > accessTime || ctx.Err() != nil {
			return fmt.Errorf("make this host's token in Kubernetes: %w", err)
		}
	}
	// A running authority is another user than root.
	if err := sameOwner(issuer.File, filepath.Join(e.s.AuthorityDir(), "ca.crt")); err != nil {
		return err
	}
	return e.keepAccess(own)
}

func sameOwner(file, as string) error {
	info, err := os.Stat(as)
	if err != nil {
		return err
	}
	st := info.Sys().(*syscall.Stat_t)
	return os.Chown(file, int(st.Uid), int(st.Gid))
}

// keepAccess keeps this host's kubeconfig. The agent renews it.
func (e *entering) keepAccess(kubeconfig []byte) error {
	dir := standby.Kept(e.s.Data)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return identity.ReplaceFile(filepath.Join(dir, admission.KubeconfigFile), kubeconfig, 0o600)
}

// missing is how many other servers of K3s are not on the list.
func (k *k3sHere) missing(l *identity.List) (n int) {
	for _, other := range k.others {
		if !slices.ContainsFunc(l.Hosts, func(h identity.RosterHost) bool { return h.Address.String() == other }) {
			n++
		}
	}
	return n
}

func moreServers(n int) string {
	if n == 1 {
		return "1 more server"
	}
	return fmt.Sprintf("%d more servers", n)
}

// wouldPrepare is what Prepare would do on a host that is on no list yet.
func (e *entering) wouldPrepare() []string {
	h := standbyHost(e.s, nil)
	h.K3s.Server, h.K3s.TokenFile = e.k3s.join.Server, e.k3s.join.TokenFile
	did, err := h.Prepare(e.c.Context(), true)
	if err != nil {
		return []string{"install the services (to see more: " + err.Error() + ")"}
	}
	return did
}
