// This is the part of cmd/write that all releases share. It writes a host's files into the working directory: etc is
// the setting dir, and data the setting data.
package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"suffrage/membership/etcd"
)

var (
	ctx = context.Background()
	// released is the folder that released.sh has made.
	released = os.Args[1]
	noon     = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	later    = noon.Add(time.Hour)
)

func main() {
	wal.SegmentSizeBytes = 64 << 10 // etcd would allocate 64 MB
	check(os.Mkdir("etc", 0o700))
	check(os.MkdirAll("data/fleet", 0o700))
	write()
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// inEtcd runs the release's etcd without a port, and calls put. It then copies all keys to etcd.json.
func inEtcd(dir string, put func(*clientv3.Client)) {
	c := embed.NewConfig()
	c.Dir, c.ListenPeerUrls, c.ListenClientUrls = dir, nil, nil
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	e := must(embed.StartEtcd(c))
	defer e.Close()
	<-e.Server.ReadyNotify()
	client := v3client.New(e.Server)
	put(client)
	keys := map[string]string{}
	for _, kv := range must(client.Get(ctx, "/", clientv3.WithPrefix())).Kvs {
		keys[string(kv.Key)] = string(kv.Value)
	}
	check(os.WriteFile("etcd.json", append(must(json.MarshalIndent(keys, "", "  ")), '\n'), 0o644))
}

// asController calls do as the elected controller.
func asController(client *clientv3.Client, do func(etcd.Leadership)) {
	term, resign := context.WithCancel(ctx)
	defer resign()
	who := etcd.Candidate{Host: "h1", Instance: "1"}
	err := etcd.Lead(term, client, who, time.Minute, func(_ context.Context, l etcd.Leadership) error {
		do(l)
		resign()
		return nil
	})
	if term.Err() == nil {
		panic(err)
	}
}
