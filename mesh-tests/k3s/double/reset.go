package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"
)

// reset restores a snapshot as the only member, with a new name. Unlike K3s the double keeps no CA in
// its datastore, so a fresh host makes a new one.
func reset(o Options) error {
	if o.Server != "" {
		return errors.New("cannot perform cluster-reset while server URL is set")
	}
	if err := checkToken(o, o.RestorePath); err != nil {
		return err
	}
	l := layout(o.DataDir)
	if err := os.Rename(l.db(), fmt.Sprintf("%s-old-%d", l.db(), time.Now().UnixNano())); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	name, peer := fmt.Sprintf("%s-%08x", o.NodeName, time.Now().Unix()), endpoint(netip.MustParseAddr(o.NodeIP), 2380)
	err := snapshot.NewV3(zap.NewNop()).Restore(snapshot.RestoreConfig{
		SnapshotPath: o.RestorePath, Name: name, OutputDataDir: l.db(), PeerURLs: []string{peer}, InitialCluster: name + "=" + peer,
	})
	if err != nil {
		return err
	}
	return write(l.nameFile(), []byte(name))
}
