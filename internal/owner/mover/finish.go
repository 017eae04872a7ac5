package mover

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/deploy"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/retention"
	"suffrage/internal/service/admission"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
	"suffrage/snapshots"
)

// moveTimeout bounds each wait for a service.
const moveTimeout = 10 * time.Minute

// retryUntilReady calls try until it succeeds. what says what is missing meanwhile.
func (m *mover) retryUntilReady(ctx context.Context, what string, try func(context.Context) error) error {
	var last error
	err := procedure.Wait(ctx, m.progress, moveTimeout, func(ctx context.Context) string {
		ctx, cancel := rtt.WithTimeout(ctx, localk3s.AccessTimeout, 8*rtt.Quorum)
		defer cancel()
		if last = try(ctx); last != nil {
			return what
		}
		return ""
	})
	return errors.Join(err, last)
}

// withFleet opens the fleet by the present settings.
func (m *mover) withFleet(do func(*fleet.Client) error) error {
	f, err := fleet.Open(m.s.Path, nil)
	if err != nil {
		return err
	}
	defer f.Close()
	return do(f)
}

// startNewEtcd starts Suffrage's etcd. On a server it reads K3s's data as K3s will.
func (m *mover) startNewEtcd(ctx context.Context, v survey) error {
	s, err := m.parseSettings(v.After)
	if err != nil {
		return err
	}
	units := []string{machine.AgentUnit}
	if v.Datastore != "" {
		units = append(units, memberUnit)
	}
	if err := errors.Join(unfenceUnits(machine.AgentUnit, memberUnit), m.startUnits(ctx, units...)); err != nil {
		return err
	}
	if m.run.Board != nil { // while no controller runs
		err := m.retryUntilReady(ctx, fmt.Sprintf("etcd does not answer yet (%s says more)",
			advice.Run("journalctl -u suffrage-member")), func(ctx context.Context) error {
			return m.withFleet(func(f *fleet.Client) error {
				return f.Call(ctx, func(ctx context.Context) error { return m.forgetOldCluster(ctx, f) })
			})
		})
		if err != nil {
			return err
		}
	}
	if v.Store == "" {
		return nil
	}
	return m.retryUntilReady(ctx, fmt.Sprintf("the datastore endpoint does not answer yet (%s says more)",
		advice.Run("journalctl -u suffrage-agent")), func(ctx context.Context) error {
		r, err := getAsK3s(ctx, s, "/bootstrap/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil && r.Count == 0 {
			err = errors.New("the endpoint has no data of K3s")
		}
		return err
	})
}

// getAsK3s reads through this host's datastore endpoint, with K3s's certificate.
func getAsK3s(ctx context.Context, s settings.Settings, key string, opts ...clientv3.OpOption) (r *clientv3.GetResponse, err error) {
	cfg := s.Etcd
	cfg.Endpoints, cfg.Cert, cfg.Key = []string{"https://" + s.Endpoint.Listen}, filepath.Join(s.Dir, settings.DatastoreCert), filepath.Join(s.Dir, settings.DatastoreKey)
	certificates, err := cfg.TLS()
	if err != nil {
		return nil, err
	}
	client, err := cfg.Client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, cfg.Timeout.Std(), rtt.Connect+rtt.Quorum)
	defer cancel()
	err = fleet.CallExplained(ctx, cfg.Endpoints, certificates, func() (err error) {
		r, err = client.Get(ctx, key, opts...)
		return err
	})
	return r, err
}

// forgetOldCluster deletes the locks of the old members, and the keys of the other flavour.
func (m *mover) forgetOldCluster(ctx context.Context, f *fleet.Client) error {
	obsolete := snapshots.K3sKey // a restore would hand the data to K3s
	if m.plan().Direction == move.Release {
		obsolete = authority.RegisterKey // the CA keeps its list in Kubernetes now
	}
	if _, err := f.KV.Delete(ctx, obsolete); err != nil {
		return err
	}
	return etcd.ForgetOldFleet(ctx, f.KV, f.Lease)
}

func (m *mover) startK3sServer(ctx context.Context, v survey) error {
	if err := unfenceUnits(v.Unit); err != nil {
		return err
	}
	return m.startUnits(ctx, v.Unit)
}

func (m *mover) waitAPIServer(ctx context.Context, v survey) error {
	if v.Store == "" {
		return nil
	}
	return m.retryUntilReady(ctx, fmt.Sprintf("the API server does not answer yet (%s says more)",
		advice.Run("journalctl -u %s", v.Unit)), func(ctx context.Context) error {
		admin, err := localk3s.AdminConfig(v.K3s)
		if err == nil {
			_, err = apiserver.Addresses(ctx, admin)
		}
		return err
	})
}

// acceptNewCluster updates Kubernetes and accepts the new cluster, on one host. After an adoption that
// is the first server, because the coordinator may be no server.
func (m *mover) acceptNewCluster(ctx context.Context, v survey) error {
	p := m.plan()
	const waits = "Kubernetes or etcd does not answer yet"
	accept := func(ctx context.Context) error {
		return m.withFleet(func(f *fleet.Client) error {
			if p.Direction == move.Release {
				if err := m.forgetOldCluster(ctx, f); err != nil {
					return err
				}
			}
			_, err := action.AcceptCluster(ctx, f, f.ViewEtcd(ctx).ClusterID)
			return err
		})
	}
	switch {
	case p.Direction == move.Adopt && p.Servers[0] == m.s.Host:
		if p.From == move.Embedded {
			if err := m.retryUntilReady(ctx, waits, func(ctx context.Context) error { return m.leaveKubernetes(ctx, v) }); err != nil {
				return err
			}
		}
	case p.Direction == move.Release && m.run.Board != nil:
		if err := m.retryUntilReady(ctx, waits, func(ctx context.Context) error { return m.enterKubernetes(ctx, v) }); err != nil {
			return err
		}
	default:
		return nil
	}
	return m.retryUntilReady(ctx, waits, accept)
}

// leaveKubernetes copies the marks on Nodes to etcd. It removes what was true of K3s's etcd, and the
// permissions that Suffrage does not need any more.
func (m *mover) leaveKubernetes(ctx context.Context, v survey) error {
	admin, err := localk3s.AdminConfig(v.K3s)
	if err != nil {
		return err
	}
	if err := apiserver.ForgetEmbeddedEtcd(ctx, admin); err != nil {
		return err
	}
	nodes, err := kube.New(admin)
	if err != nil {
		return err
	}
	defer nodes.Close()
	look, err := nodes.Look(ctx)
	if err != nil {
		return err
	}
	return m.withFleet(func(f *fleet.Client) error {
		for _, name := range m.plan().Hosts {
			if mark := look.Marks[name]; mark.Eligible != nil || mark.Pinned != nil {
				if _, err := etcd.UpdateMark(ctx, f.KV, name, func(old membership.Mark) (membership.Mark, error) { return old.And(mark), nil }); err != nil {
					return err
				}
			}
			if err := nodes.Forget(ctx, name); err != nil {
				return err
			}
		}
		if f.Settings.Kubernetes.Kubeconfig != "" { // the owner's, which may need the permissions to drain
			return nil
		}
		rules, err := deploy.K3s()
		if err != nil {
			return err
		}
		return apiserver.Delete(ctx, admin, rules)
	})
}

// enterKubernetes gives Suffrage its permissions, and the CA and this host their tokens, as init does.
func (m *mover) enterKubernetes(ctx context.Context, v survey) error {
	s, err := m.parseSettings(v.After)
	if err != nil {
		return err
	}
	k, err := m.finder.Find(ctx)
	if err != nil || k == nil {
		return errors.Join(errors.New("K3s does not run"), err)
	}
	k.Address = m.self.Address
	return authority.GrantKubernetesAccess(ctx, s, k)
}

// startNewServices starts the CA and the services, with the tokens that they need now.
func (m *mover) startNewServices(ctx context.Context, v survey) error {
	s, err := m.parseSettings(v.After)
	if err != nil {
		return err
	}
	if !s.Distro().Embedded { // with a token the CA would admit only hosts with K3s
		if err := errors.Join(removeFile(authority.HostKubeconfig(s)), removeFile(authority.KubeconfigIssuer(s.AuthorityDir()).File)); err != nil {
			return err
		}
	}
	if m.run.Board != nil {
		err = authority.Start(ctx)
	} else if s.Distro().Embedded {
		err = m.fetchToken(ctx, s)
	}
	if err != nil {
		return err
	}
	if s.Distro().Embedded && services.Local().IsEnabled(ctx, machine.ControllerUnit) { // it also starts with K3s
		if err := services.Local().SetEnabled(ctx, true, machine.ControllerUnit); err != nil {
			return err
		}
	}
	if err := m.removeFences(ctx, v); err != nil {
		return err
	}
	units := []string{machine.AgentUnit, machine.ControllerUnit}
	if slices.Contains(v.Active, machine.AddressUnit) || services.Local().IsEnabled(ctx, machine.AddressUnit) {
		units = append(units, machine.AddressUnit)
	}
	if err := m.startUnits(ctx, units...); err != nil {
		return err
	}
	return hostcheck.WaitForAgent(ctx, m.progress, s.Path)
}

// saveFirstSnapshot gives a voter a snapshot that fits its flavour. The move is complete without it.
func (m *mover) saveFirstSnapshot(ctx context.Context, _ survey) error {
	if m.plan().Peers[m.s.Host] == "" {
		return nil
	}
	err := m.withFleet(func(f *fleet.Client) error {
		src, err := f.SnapshotSource(fleet.Observe(ctx, f.Settings.Etcd, f.Roster()), m.s.Host)
		if err == nil {
			_, err = snapshots.Archive{Dir: f.Settings.Snapshots.Dir}.Save(ctx, src, retention.Extra, nil)
		}
		return err
	})
	if err != nil {
		m.run.Tell(fmt.Sprintf("warning: %v. Run: %s", err, advice.Sudo("suffrage snapshot save")))
	}
	return nil
}

// fetchToken asks the CA, which starts when the coordinator has accepted the cluster.
func (m *mover) fetchToken(ctx context.Context, s settings.Settings) error {
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return err
	}
	r := admission.Renewal{Host: s.Host, Key: key, Fleet: s.HostList(), Dir: s.Dir, Kept: standby.Kept(s.Data),
		NeedsToken: func(context.Context, time.Time) bool { return true }}
	what := fmt.Sprintf("the command on %s has not finished yet", m.run.Coordinator)
	return m.retryUntilReady(ctx, what, func(ctx context.Context) error {
		_, err := r.Renew(ctx, time.Now())
		if err == nil && !durable.Exists(authority.HostKubeconfig(s)) {
			err = errors.New("the CA gave no token for Kubernetes")
		}
		return err
	})
}
