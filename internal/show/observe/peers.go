package observe

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// maxPeers is more than any cluster has.
const maxPeers = 32

// listedMember is an entry of the list that etcd's peer port serves, also without a quorum.
type listedMember struct {
	ID        uint64   `json:"id"`
	Name      string   `json:"name"`
	PeerURLs  []string `json:"peerURLs"`
	IsLearner bool     `json:"isLearner"`
}

// askPeers reads the member list at this host's peer port, and asks each other voter for its version. etcd's members send each
// other the same requests, so they leave no warning in a log. It returns nothing if the list cannot be read.
func askPeers(ctx context.Context, dataDir, peerURL, ownID string) (voters int, peers []cause.Peer) {
	dir := filepath.Join(dataDir, "server", "tls", "etcd")
	pair := filepath.Join(dir, "peer-server-client")
	config := etcd.Config{CA: filepath.Join(dir, "peer-ca.crt"), Cert: pair + ".crt", Key: pair + ".key"}

	var members []listedMember
	list, err := fetchFromPeer(ctx, config, peerURL+"/members")
	if err != nil || json.Unmarshal(list, &members) != nil || len(members) > maxPeers {
		return 0, nil
	}

	var others []listedMember
	for _, m := range members {
		if m.IsLearner || len(m.PeerURLs) == 0 {
			continue
		}
		voters++
		if !isMember(ownID, m.ID) {
			others = append(others, m)
		}
	}

	slices.SortFunc(others, func(a, b listedMember) int { return cmp.Compare(a.Name, b.Name) })
	peers = make([]cause.Peer, len(others))
	var wg sync.WaitGroup
	for i, m := range others {
		wg.Go(func() {
			_, err := fetchFromPeer(ctx, config, m.PeerURLs[0]+"/version")
			address := addressOf(m.PeerURLs[0])
			name := text.Line(membership.NodeOfMember(m.Name))
			peers[i] = cause.Peer{Name: cmp.Or(name, "a new voter"), Address: address, Contact: contactOf(err)}
		})
	}
	wg.Wait()
	return voters, peers
}

func fetchFromPeer(ctx context.Context, config etcd.Config, page string) ([]byte, error) {
	ctx, cancel := rtt.WithTimeout(ctx, examineTime, rtt.Connect+rtt.Request)
	defer cancel()
	body, _, err := config.Page(ctx, page)
	return body, err
}

func contactOf(err error) cause.Contact {
	_, isOurVerdict := errors.AsType[*tls.CertificateVerificationError](err)
	operation, isOperation := errors.AsType[*net.OpError](err)
	isTheirVerdict := isOperation && operation.Op == "remote error"

	switch {
	case err == nil || errors.Is(err, etcd.ErrStatus):
		return cause.Answers
	case errors.Is(err, syscall.ECONNREFUSED):
		return cause.Refuses
	case isOurVerdict || isTheirVerdict:
		return cause.Rejects
	}
	return cause.OutOfReach
}

// withPort returns the URL of another port of an endpoint's host.
func withPort(scheme, endpoint, port string) string {
	return (&url.URL{Scheme: scheme, Host: net.JoinHostPort(hostOf(endpoint), port)}).String()
}
