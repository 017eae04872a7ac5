package view

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// peerCertificateWarnings name each etcd that rejects the certificates of other members.
func peerCertificateWarnings(v membership.View) (out []string) {
	label := func(id string) string {
		for _, m := range v.Members {
			if m.ID == id {
				return m.Label()
			}
		}
		return "member " + id // without a quorum the members may be unknown
	}
	rejects := map[string][]string{}
	for _, h := range v.Hosts {
		if !h.Reachable {
			continue
		}
		for _, e := range h.Facts.CertificateErrors {
			by, of := h.Name, label(e.Peer)
			if e.ByPeer {
				by, of = of, by
			}
			rejects[by] = append(rejects[by], of)
		}
	}
	for _, by := range slices.Sorted(maps.Keys(rejects)) {
		of := strings.Join(slices.Compact(slices.Sorted(slices.Values(rejects[by]))), ", ")
		out = append(out, fmt.Sprintf("etcd on %s rejects the certificate of %s, so they cannot connect; restart no other voter. "+
			"If ca.crt has changed since it started, run %s; "+
			"otherwise run %s",
			by, of, advice.Sudo("systemctl restart suffrage-member").On(by), advice.Sudo("suffrage standby check").On(of)))
	}
	return out
}

// endpointWarnings name each host whose API server cannot connect to its datastore endpoint, now or in some months.
func endpointWarnings(v membership.View) (out []string) {
	for _, h := range v.Hosts {
		switch e := h.Facts.Endpoint; {
		case e == nil || !h.Reachable:
		case e.Handshake != "":
			out = append(out, fmt.Sprintf("TLS handshakes fail at the datastore endpoint of %s: %s", h.Name, e.Handshake))
		case e.FormerCA:
			out = append(out, fmt.Sprintf("a client of the datastore endpoint of %s trusts only a replaced CA, and will be cut off "+
				"when that certificate expires; run there: %s; then restart the client, "+
				"for K3s with: %s", h.Name, advice.Sudo("suffrage standby prepare").There(), advice.Sudo("systemctl restart k3s")))
		}
	}
	return out
}
