package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/observe"
	"suffrage/internal/show/view"
	"suffrage/membership/etcd"
)

// etcdFlags name an etcd on a host without a settings file.
type etcdFlags struct {
	etcd       etcd.Config
	user       string
	k3s        bool
	k3sDataDir string
	timeout    time.Duration
}

func (f *etcdFlags) add(c *cobra.Command) {
	p := c.Flags()
	p.StringSliceVar(&f.etcd.Endpoints, "endpoints", nil, "client URL of one or more voters, or of a load balancer, such as https://10.0.0.1:2379")
	p.StringVar(&f.etcd.CA, "cacert", "", "file with the CA of etcd's server certificates (default: the system's)")
	p.StringVar(&f.etcd.Cert, "cert", "", "file with the client certificate")
	p.StringVar(&f.etcd.Key, "key", "", "file with the key of the client certificate")
	p.StringVar(&f.user, "user", "", "log in to etcd as NAME or NAME:PASSWORD; without a password, you are asked for it")
	p.BoolVar(&f.k3s, "k3s", false, "use the embedded etcd of the K3s server on this host")
	p.StringVar(&f.k3sDataDir, "k3s-data-dir", "", "K3s's --data-dir (default: as in K3s's settings)")
	p.DurationVar(&f.timeout, "timeout", 2*time.Second, "timeout for one request to a member, 100ms to 1m")
}

// given reports whether the flags replace the settings file.
func (f *etcdFlags) given() bool {
	return f.k3s || len(f.etcd.Endpoints) > 0 || f.etcd.CA+f.etcd.Cert+f.etcd.Key+f.user != ""
}

// config checks the flags and finds K3s.
func (f *etcdFlags) config(ctx context.Context) (etcd.Config, error) {
	return f.configWith(ctx, observe.K3s)
}

// configWith also fills in K3s's data directory.
func (f *etcdFlags) configWith(ctx context.Context, reachK3s func(observe.K3sSetup) (etcd.Config, error)) (etcd.Config, error) {
	e := etcd.DefaultConfig()
	if f.k3s {
		setup := observe.FindK3s(ctx, f.k3sDataDir)
		f.k3sDataDir = setup.DataDir
		k, err := reachK3s(setup)
		if err != nil {
			return e, errors.New(text.Wrap(view.Width-len("suffrage: "), err.Error(), ""))
		}
		e = k
		if f.etcd.CA+f.etcd.Cert+f.etcd.Key != "" {
			return e, config.Invalid(errors.New("--k3s finds its own certificates; leave out --cacert, --cert and --key"))
		}
	} else {
		e.CA, e.Cert, e.Key = f.etcd.CA, f.etcd.Cert, f.etcd.Key
	}
	if given := endpointsOf(f.etcd.Endpoints, e.CA+e.Cert != ""); len(given) > 0 {
		e.Endpoints = given
	}
	e.Timeout = fitness.Duration(f.timeout)
	if len(e.Endpoints) == 0 {
		return e, config.Invalid(errors.New("add the address of etcd: --endpoints https://ADDRESS:2379 (with --cacert, --cert, --key), or --k3s on a K3s server"))
	}
	if err := e.Validate(); err != nil {
		return e, config.Invalid(err)
	}
	return e, nil
}

// use opens the etcd that the flags name, or else this host's fleet.
func (f *etcdFlags) use(c *cobra.Command, use func(*fleet.Client) error) error {
	if !f.given() {
		return useFleet(c, use)
	}
	s := settings.DefaultFor(distro.External)
	if f.k3s {
		s = settings.DefaultFor(distro.K3s)
	}
	var err error
	if s.Etcd, err = f.config(c.Context()); err != nil {
		return err
	}
	if _, err := s.Etcd.TLS(); err != nil { // the fleet would point to its settings file
		return config.Invalid(fmt.Errorf("%w; check --cacert, --cert and --key", err))
	}
	user, password, err := readLogin(c, f.user)
	if err != nil {
		return err
	}
	if user != "" {
		ctx, err := etcd.Login(c.Context(), s.Etcd, user, password)
		if err != nil {
			return err
		}
		c.SetContext(ctx)
	}
	s.Controller.LeaseStore = settings.LeaseInEtcd // nobody takes it, and it needs no kubeconfig there
	client, err := fleet.New(s, nil, nil, progressOf(c))
	if err != nil {
		return err
	}
	defer client.Close()
	return use(client)
}

// endpointsOf reads --endpoints. Where there are certificates, https:// may be left out.
func endpointsOf(flag []string, secure bool) []string {
	var all []string
	for _, u := range flag {
		if u = strings.TrimSpace(u); secure && u != "" && !strings.Contains(u, "://") {
			u = "https://" + u
		}
		if u != "" { // "a,b," and "a, b"
			all = append(all, u)
		}
	}
	return etcd.Endpoints(all)
}

// readLogin takes --user apart, and asks for the password where it is not there.
func readLogin(c *cobra.Command, flag string) (user, password string, err error) {
	user, password, given := strings.Cut(flag, ":")
	if given || user == "" {
		return user, password, nil
	}
	if atTerminal(c) {
		fd := int(c.InOrStdin().(*os.File).Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", "", err
		}
		defer term.Restore(fd, state)
		fmt.Fprintf(c.ErrOrStderr(), "Password of %s in etcd: ", user)
		defer fmt.Fprintln(c.ErrOrStderr())
		password = readUntilCancelled(c, func() string {
			b, _ := term.ReadPassword(fd)
			return string(b)
		})
	} else {
		password = readLine(c)
	}
	if err := c.Context().Err(); err != nil {
		return "", "", err
	}
	if password == "" {
		return "", "", config.Invalid(errors.New("--user: the password is missing: type it, send it to stdin, or use --user NAME:PASSWORD"))
	}
	return user, password, nil
}
