package localk3s

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine"
	"suffrage/membership/host"
)

// A K3s server on Suffrage's etcd reaches it through the datastore endpoint of its own host.
const (
	EndpointAddress = "127.0.0.1:2379" // as in EndpointSocket
	EndpointSocket  = "suffrage-endpoint.socket"
	// DatastoreDropIn tells K3s's server to use the endpoint.
	DatastoreDropIn = "90-suffrage-datastore.yaml"
)

// DatastoreDropInFile returns the path of the drop-in that points K3s at the datastore endpoint.
func DatastoreDropInFile(s settings.Settings) string {
	return filepath.Join(s.K3s.ConfigDir, DatastoreDropIn)
}

// ServeDatastore sets up the endpoint and K3s's drop-in on a prepared host. It may stop the agent.
func ServeDatastore(ctx context.Context, path string) error {
	s, err := settings.Load(path)
	if err != nil {
		return err
	}
	if s.Endpoint.Listen == "" {
		s.Endpoint.Listen = EndpointAddress
		if err := machine.EditSettings(path, map[string]string{"endpoint.listen": EndpointAddress}); err != nil {
			return err
		}
	}
	if !durable.Exists(s.Dir, settings.DatastoreCert) {
		if _, err := IssueDatastoreCert(s.Dir, standby.Kept(s.Data), s.Host, identity.DefaultValidity, false); err != nil {
			return err
		}
	}
	if err := ensureEndpointTrust(s); err != nil {
		return err
	}
	if s.Endpoint.Listen == EndpointAddress && !services.Local().IsActive(ctx, EndpointSocket) {
		if err := services.Local().Run(ctx, host.JobStop, services.Agent); err != nil { // a socket starts before its service
			return err
		}
		if err := machine.EnableUnit(ctx, EndpointSocket); err != nil {
			return err
		}
	}
	return WriteDatastoreDropIn(s)
}

// WriteDatastoreDropIn points K3s at the datastore endpoint, which need not listen yet.
func WriteDatastoreDropIn(s settings.Settings) error {
	s.Endpoint.Listen = cmp.Or(s.Endpoint.Listen, EndpointAddress)
	if err := durable.MkdirPublic(s.K3s.ConfigDir); err != nil {
		return err
	}
	return durable.WriteFile(DatastoreDropInFile(s), []byte(renderDatastoreDropIn(s)), 0o644)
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

// StopServingDatastore undoes ServeDatastore, apart from the settings, and says what it did.
func StopServingDatastore(ctx context.Context, s settings.Settings) (did []string, err error) {
	if services.Local().IsEnabled(ctx, EndpointSocket) { // it would start the agent again
		if err := services.Local().DisableAndStop(ctx, services.EndpointSocket); err != nil {
			return nil, err
		}
		did = append(did, "stop and disable "+EndpointSocket)
	}
	if !durable.Exists(DatastoreDropInFile(s)) {
		return did, nil
	}
	files := []string{filepath.Join(machine.UnitDir, EndpointSocket), filepath.Join(s.Dir, settings.DatastoreCert), filepath.Join(s.Dir, settings.DatastoreKey),
		filepath.Join(s.Dir, identity.EndpointTrustFile), DatastoreDropInFile(s)}
	for _, file := range files {
		if !durable.Exists(file) {
			continue
		}
		if err := errors.Join(os.Remove(file), durable.Sync(filepath.Dir(file))); err != nil {
			return did, err
		}
		did = append(did, "remove "+file)
	}
	return did, nil
}
