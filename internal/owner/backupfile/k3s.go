package backupfile

import (
	"cmp"
	"context"
	"encoding/json"
	"os"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/membership/host"
)

// K3sSetup is what a restore needs of K3s, besides its data and its token. It is the file bundle.K3sSetup.
type K3sSetup struct {
	// Version is like v1.36.3+k3s1. It is empty if K3s could not be asked.
	Version string `json:"version,omitempty"`
	// Shared are the settings, files and manifests that all servers share. They may have secrets. Shared is nil if they
	// could not be read.
	Shared *k3sconfig.Bundle `json:"shared,omitempty"`
	// Own names the settings that belong to the server's host. Their values stay out.
	Own []string `json:"own,omitempty"`
}

// DecodeK3sSetup returns the zero K3sSetup for a missing or damaged file. The data matter more than the settings.
func DecodeK3sSetup(data []byte) (setup K3sSetup) {
	if json.Unmarshal(data, &setup) != nil {
		return K3sSetup{}
	}
	return setup
}

// k3sSecrets is K3s's part of a bundle.
type k3sSecrets struct {
	// token is empty if no token on this host opens the data.
	token string
	setup K3sSetup
}

// readK3s reads the K3s server of this host. What it cannot read stays out, because that must not stop a backup.
func readK3s(ctx context.Context, s settings.Settings, records bootstrap.Records) (k k3sSecrets) {
	isEmbedded := s.Distro().Embedded
	if !isEmbedded {
		// Only root may read K3s's token. A K3s here that has no record in this etcd is another cluster.
		if os.Geteuid() != 0 || len(records) == 0 {
			return k
		}
		s = describeK3sClient(ctx, s)
	}
	if k.token = FindToken(ctx, s, records); k.token == "" && !isEmbedded {
		return k
	}

	h := machine.NewStandby(s, nil)
	k.setup.Version, _ = h.K3sVersion()(ctx) // a restore then takes the version of the Nodes
	if shared, err := h.K3sBundle(ctx); err == nil {
		delete(shared.Items, k3scarry.TokenKey) // it may be that from before a rotation
		if isEmbedded && host.Fenced(s.Data) != nil {
			shared.EtcdOnly = true // a standby may lack settings too
		}
		k.setup.Shared, k.setup.Own = &shared, shared.Facts().Own
	}
	return k
}

// describeK3sClient returns settings with the unit and the paths of a K3s server that keeps its data in Suffrage's etcd.
func describeK3sClient(ctx context.Context, s settings.Settings) settings.Settings {
	k, err := localk3s.NewFinder().FindServer(ctx)
	if err != nil { // its usual files may still have the token
		k = &localk3s.Installation{Dirs: s.K3s}
	}
	return k.ApplyTo(s)
}

// files returns the token, if there is one, and the set-up.
func (k k3sSecrets) files() (map[string][]byte, error) {
	setup, err := json.Marshal(k.setup)
	files := map[string][]byte{}
	if k.token != "" {
		files[bundle.K3sToken] = []byte(k.token + "\n")
	}
	if k.setup.Version != "" || k.setup.Shared != nil {
		files[bundle.K3sSetup] = setup
	}
	return files, err
}

// FindToken returns this host's token that opens K3s's records, or "". After a rotation on another server, K3s's own
// file has the old one until K3s restarts.
func FindToken(ctx context.Context, s settings.Settings, records bootstrap.Records) string {
	if token := records.ChooseToken(bootstrap.ReadToken(localk3s.TokenFile(s))); token != "" {
		return token
	}
	u, _ := services.ReadK3sUnit(ctx, services.LocalManager(), cmp.Or(s.Agent.Unit, s.Distro().ServerUnit)) // then only the files count
	return records.ChooseToken(bootstrap.Tokens(u, s.K3s.ConfigDir, localk3s.TokenFile(s))...)
}
