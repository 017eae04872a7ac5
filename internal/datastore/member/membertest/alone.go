package membertest

import (
	"context"
	"net/url"

	"go.etcd.io/etcd/server/v3/embed"

	"suffrage/internal/datastore/member"
)

// alone runs etcd with --force-new-cluster, which package member never does.
func alone(ctx context.Context, c member.Config) error {
	e := embed.NewConfig()
	e.Name, e.Dir, e.LogLevel, e.ForceNewCluster = c.Name, c.DataDir, "warn", true
	for to, text := range map[*[]url.URL]string{
		&e.ListenPeerUrls: c.ListenPeer, &e.AdvertisePeerUrls: c.AdvertisePeer,
		&e.ListenClientUrls: c.ListenClient, &e.AdvertiseClientUrls: c.AdvertiseClient, &e.ListenMetricsUrls: c.Metrics,
	} {
		u, err := url.Parse(text)
		if err != nil {
			return err
		}
		*to = []url.URL{*u}
	}
	e.InitialCluster = e.InitialClusterFromName(e.Name)
	s, err := embed.StartEtcd(e)
	if err != nil {
		return err
	}
	defer s.Close()
	select {
	case <-ctx.Done():
		return nil
	case err := <-s.Err():
		return err
	}
}
