package etcd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/unknown"
)

const (
	clientsPrefix         = "/suffrage/clients/"
	clientNamesPrefix     = clientsPrefix + "names/"
	clientEndpointsPrefix = clientsPrefix + "endpoints/"
)

// MaxClients bounds the list, which every endpoint reads once a second.
const MaxClients = 200

// Client is a program that may use one key prefix through the endpoints.
type Client struct {
	Name   string `json:"name"`
	Prefix string `json:"prefix"`
	// Fingerprint is that of the client's key.
	Fingerprint string `json:"fingerprint"`
	// NotAfter is when endpoints begin to refuse the key.
	NotAfter time.Time `json:"not_after"`
	// CA is the fingerprint of the newest CA in the client's copy of ca.crt.
	CA string `json:"ca"`
	// Pins name the certificates of endpoints in that copy, separated by spaces. A client with an Ed25519 key needs none.
	Pins string `json:"pins,omitempty"`
}

// storedClient is a Client without its name, which is in the key.
type storedClient struct {
	Client
	Name string `json:"name,omitempty"`
}

// ClientEndpoint is a host that serves clients.
type ClientEndpoint struct {
	Host string `json:"host"`
	URL  string `json:"url"`
	// Certificate is what it shows to clients that do not offer Ed25519, in PEM.
	Certificate string `json:"certificate,omitempty"`
}

// Pin is a short name for the endpoint's certificate.
func (e ClientEndpoint) Pin() string {
	sum := sha256.Sum256([]byte(e.Certificate))
	return hex.EncodeToString(sum[:8])
}

// Lacks reports whether the client may need the endpoint's certificate, and has no copy.
func (c Client) Lacks(e ClientEndpoint) bool {
	return c.Pins != "" && e.Certificate != "" && !slices.Contains(strings.Fields(c.Pins), e.Pin())
}

// Clients are all clients and their endpoints, sorted by name.
type Clients struct {
	Clients   []Client         `json:"clients"`
	Endpoints []ClientEndpoint `json:"endpoints"`
}

// LoadClients reads all clients and their endpoints through a quorum. A client whose value is damaged has
// only its name, so it has no access and can be removed.
func LoadClients(ctx context.Context, kv pb.KVClient) (Clients, error) {
	all := Clients{Clients: []Client{}, Endpoints: []ClientEndpoint{}}
	got, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(clientsPrefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(clientsPrefix)), Limit: MaxClients + maxMarks})
	if err != nil {
		return all, fmt.Errorf("etcd: read %s: %w", clientsPrefix, err)
	}
	for _, kv := range got.Kvs {
		if name, ok := strings.CutPrefix(string(kv.Key), clientNamesPrefix); ok {
			all.Clients = append(all.Clients, decodeClient(name, kv.Value))
		}
		var e ClientEndpoint
		if strings.HasPrefix(string(kv.Key), clientEndpointsPrefix) && json.Unmarshal(kv.Value, &e) == nil {
			if e.URL, err = Endpoint(e.URL); err == nil {
				all.Endpoints = append(all.Endpoints, e)
			}
		}
	}
	return all, nil
}

// decodeClient parses a stored client. If the value is damaged, the client has only its name.
func decodeClient(name string, value []byte) (c Client) {
	if json.Unmarshal(value, &c) != nil {
		c = Client{}
	}
	c.Name = name
	return c
}

// Errors of SaveClient and RemoveClient.
var (
	ErrClientExists = errors.New("a client with this name and another key exists")
	ErrNoClient     = errors.New("no client has this name")
)

// SaveClient adds a client, or changes one that has the same key. The history gets the entry.
func SaveClient(ctx context.Context, kv clientv3.KV, c Client, entry LogEntry) error {
	key := clientNamesPrefix + c.Name
	return addCheckAdvice(guardedUpdate(ctx, kv, nil, key, func(stored []byte) ([]clientv3.Op, error) {
		if stored != nil && decodeClient(c.Name, stored).Fingerprint != c.Fingerprint {
			return nil, ErrClientExists
		}
		value, err := unknown.Keep(stored, storedClient{Client: c})
		if err != nil {
			return nil, err
		}
		return appendLogWrites(ctx, kv, []clientv3.Op{clientv3.OpPut(key, string(value))}, entry)
	}), advice.Run("suffrage client list"))
}

// RemoveClient ends a client's access and returns what it had. The keys under its prefix stay.
func RemoveClient(ctx context.Context, kv clientv3.KV, name string, entry LogEntry) (c Client, err error) {
	key := clientNamesPrefix + name
	err = guardedUpdate(ctx, kv, nil, key, func(stored []byte) ([]clientv3.Op, error) {
		if stored == nil {
			return nil, ErrNoClient
		}
		c = decodeClient(name, stored)
		return appendLogWrites(ctx, kv, []clientv3.Op{clientv3.OpDelete(key)}, entry)
	})
	if errors.Is(err, rpctypes.ErrNoSpace) { // a full database allows the delete, but no history
		_, err = kv.Delete(ctx, key)
	}
	return c, addCheckAdvice(err, advice.Run("suffrage client list"))
}

// AnnounceEndpoint lists an endpoint for as long as the lease lives.
func AnnounceEndpoint(ctx context.Context, kv pb.KVClient, e ClientEndpoint, lease int64) error {
	value, err := json.Marshal(e)
	if err == nil {
		_, err = kv.Put(ctx, &pb.PutRequest{Key: []byte(clientEndpointsPrefix + e.Host), Value: value, Lease: lease})
	}
	if err != nil {
		return fmt.Errorf("etcd: write %s: %w", clientEndpointsPrefix+e.Host, err)
	}
	return nil
}
