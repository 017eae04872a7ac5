package view

import (
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

func warningsOf(v membership.View) string {
	return strings.Join(NewStatus(settings.Default(), fleet.State{Inputs: membership.Inputs{View: v}}).Decision.Warnings, "\n")
}

// Both sides report the same failure. The status names it once, and blames the member that rejects.
func TestStatusShowsPeerCertificateErrors(t *testing.T) {
	reports := func(name string, errs ...fitness.CertificateError) membership.Host {
		return membership.Host{Name: name, Reachable: true, Facts: fitness.Facts{CertificateErrors: errs}}
	}
	got := warningsOf(membership.View{
		Members: []membership.Member{{ID: "a1", Host: "h1"}, {ID: "a2", Host: "h2"}, {ID: "a4", Host: "h4"}},
		Hosts: []membership.Host{
			reports("h1", fitness.CertificateError{Peer: "a4", ByPeer: true}),
			reports("h2"),
			reports("h4", fitness.CertificateError{Peer: "a1"}, fitness.CertificateError{Peer: "a2"}),
		},
	})
	if strings.Count(got, "rejects") != 1 || !strings.Contains(got, "etcd on h4 rejects the certificate of h1, h2,") ||
		!strings.Contains(got, "run on h4: sudo systemctl restart suffrage-member") {
		t.Error(got)
	}
}

func TestStatusShowsEndpointHandshakes(t *testing.T) {
	reports := func(name string, e fitness.EndpointFacts) membership.Host {
		return membership.Host{Name: name, Reachable: true, Facts: fitness.Facts{Endpoint: &e}}
	}
	got := warningsOf(membership.View{Hosts: []membership.Host{
		reports("h1", fitness.EndpointFacts{Handshake: "restart it"}),
		reports("h2", fitness.EndpointFacts{FormerCA: true}),
		reports("h3", fitness.EndpointFacts{}),
	}})
	if !strings.Contains(got, "endpoint of h1: restart it") || !strings.Contains(got, "endpoint of h2 trusts only a replaced CA") ||
		strings.Contains(got, "endpoint of h3") {
		t.Error(got)
	}
}
