package snapshots

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// K3sKey exists in an etcd that K3s runs.
const K3sKey = "k3s/apiaddresses"

// Origin is what a snapshot says about the cluster that it was taken from.
type Origin struct {
	Members []Member
	// K3s: K3s ran this etcd.
	K3s bool
	// Bootstrap are the keys under which K3s keeps its CAs. Their names follow from its token.
	Bootstrap []string
	// Settings are the fleet's shared settings as etcd stores them, or nil.
	Settings []byte
}

// Member is one entry of etcd's member list.
type Member struct {
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	Learner    bool     `json:"isLearner"`
}

// ReadOrigin reads a snapshot that was verified.
func ReadOrigin(ctx context.Context, path string) (o Origin, err error) {
	err = view(path, func(tx *bolt.Tx) error {
		if err := o.readKeys(ctx, tx.Bucket(schema.Key.Name())); err != nil {
			return err
		}
		members := tx.Bucket(schema.Members.Name())
		if members == nil {
			return nil
		}
		return members.ForEach(func(_, value []byte) error {
			o.Members = append(o.Members, Member{})
			return json.Unmarshal(value, &o.Members[len(o.Members)-1])
		})
	})
	if err != nil {
		return o, fmt.Errorf("snapshots: read the members in %s: %w", path, err)
	}
	return o, nil
}

// readKeys sets the fields that come from etcd's keys.
func (o *Origin) readKeys(ctx context.Context, keys *bolt.Bucket) error {
	const settingsKey, bootstrapPrefix = "/suffrage/settings", "/bootstrap/"
	live := map[string][]byte{}
	err := forEachWrite(ctx, keys, func(e historyEntry) {
		isWanted := string(e.key) == K3sKey || string(e.key) == settingsKey || bytes.HasPrefix(e.key, []byte(bootstrapPrefix))
		switch {
		case isWanted && e.isDeleted:
			delete(live, string(e.key))
		case isWanted:
			live[string(e.key)] = e.encoded
		}
	})
	if err != nil {
		return err
	}

	_, o.K3s = live[K3sKey]
	for key := range live {
		if strings.HasPrefix(key, bootstrapPrefix) {
			o.Bootstrap = append(o.Bootstrap, key)
		}
	}
	var settings mvccpb.KeyValue
	err = proto.Unmarshal(live[settingsKey], &settings)
	o.Settings = settings.Value
	return err
}
