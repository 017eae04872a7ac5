package dbview

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/show/view"
	"suffrage/membership/etcd"
)

// ServeClients is the command that opens a host's port for clients.
var ServeClients = advice.Sudo("suffrage config set --local endpoint.client_port 2479")

// ClientAdded is a client with all that it needs to connect.
type ClientAdded struct {
	Client    etcd.Client           `json:"client"`
	Endpoints []etcd.ClientEndpoint `json:"endpoints"`
	CAFile    string                `json:"ca_file"`
	CertFile  string                `json:"certificate_file"`
	KeyFile   string                `json:"key_file"`
	// Ed25519 is set if the client has kept such a key. New keys are ECDSA.
	Ed25519 bool `json:"ed25519,omitempty"`
}

// Print writes a shell script for etcdctl. Patroni's settings are comments in it.
func (a ClientAdded) Print(w io.Writer) {
	var urls []string
	for _, e := range a.Endpoints {
		urls = append(urls, e.URL)
	}
	fmt.Fprintf(w, "export ETCDCTL_ENDPOINTS=%s\nexport ETCDCTL_CACERT=%s\nexport ETCDCTL_CERT=%s\nexport ETCDCTL_KEY=%s\n",
		text.ShellQuote(strings.Join(urls, ",")), text.ShellQuote(a.CAFile), text.ShellQuote(a.CertFile), text.ShellQuote(a.KeyFile))
	if !strings.HasPrefix(a.Client.Prefix, "/") { // Patroni's keys always begin with one
		return
	}
	fmt.Fprintf(w, "\n## For patroni.yml:\n# namespace: %s\n# etcd3:\n#   protocol: https\n#   hosts:\n", a.Client.Prefix)
	for _, u := range urls {
		fmt.Fprintf(w, "#     - %q\n", strings.TrimPrefix(u, "https://"))
	}
	fmt.Fprintf(w, "#   cacert: %q\n#   cert: %q\n#   key: %q\n", a.CAFile, a.CertFile, a.KeyFile)
}

// PrintNotes says what was done and what to do next.
func (a ClientAdded) PrintNotes(w io.Writer) {
	fmt.Fprintln(w, text.Wrap(view.Width, fmt.Sprintf("Client %s may use the keys under %s until %s. Keep its key secret, and give it to the user that runs the client:",
		a.Client.Name, a.Client.Prefix, a.Client.NotAfter.Format(time.DateOnly)), ""))
	fmt.Fprintf(w, "  → %s\n", advice.Sudo("chown USER %s", a.KeyFile))
	if len(a.Endpoints) == 1 {
		fmt.Fprintf(w, "warning: only %s serves clients, so they fail while it is down\n  → on another host: %s\n", a.Endpoints[0].Host, ServeClients)
	}
	if a.Ed25519 {
		fmt.Fprintf(w, "note: it keeps its Ed25519 key, which gRPC for Python, C++ and Java may refuse\n  → for a new key: %s, delete the key, and add it again\n",
			advice.Run("suffrage client remove %s", a.Client.Name))
	}
}

// ClientList is the clients, and the hosts that serve them.
type ClientList struct {
	Clients   []etcd.Client         `json:"clients"`
	Endpoints []etcd.ClientEndpoint `json:"endpoints"`
	// CA is the fingerprint of the fleet's newest CA. A client with another one needs a new ca.crt.
	CA string `json:"ca,omitempty"`
}

// Print writes two tables.
func (l ClientList) Print(w io.Writer) {
	rows, stale := [][]string{{"CLIENT", "PREFIX", "VALID UNTIL", ""}}, false
	for _, c := range l.Clients {
		note := ""
		switch {
		case time.Now().After(c.NotAfter):
			note = "expired"
		case c.CA != l.CA:
			note = "its ca.crt is old"
		case slices.ContainsFunc(l.Endpoints, c.Lacks):
			note = "its ca.crt lacks an endpoint"
		}
		rows, stale = append(rows, []string{c.Name, c.Prefix, c.NotAfter.Format(time.DateOnly), note}), stale || note != ""
	}
	if len(l.Clients) == 0 {
		fmt.Fprintf(w, "There are no clients.\n  → %s\n", advice.Run("suffrage client add NAME --prefix /NAME/"))
	} else {
		view.Table(w, rows)
	}
	if stale {
		fmt.Fprintf(w, "  → renew its files: %s\n", advice.Run("suffrage client add NAME --prefix PREFIX --dir DIR"))
	}
	if len(l.Endpoints) == 0 {
		fmt.Fprintf(w, "\nNo host serves clients.\n  → %s\n", ServeClients)
		return
	}
	rows = [][]string{{"HOST", "ENDPOINT"}}
	for _, e := range l.Endpoints {
		rows = append(rows, []string{e.Host, e.URL})
	}
	fmt.Fprintln(w)
	view.Table(w, rows)
}
