package member

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/features"
)

// TestSettingsPage compares the table of internal/notes/etcd.md with what etcd is started with.
func TestSettingsPage(t *testing.T) {
	c := DefaultConfig()
	c.Name, c.DataDir = "h1", "/var/lib/suffrage/etcd"
	c.ListenPeer, c.ListenClient = "https://10.0.0.1:2380", "https://10.0.0.1:2379"
	c.CA, c.Cert, c.Key = "/etc/suffrage/ca.crt", "/etc/suffrage/host.crt", "/etc/suffrage/host.key"
	e, err := etcdConfig(c.filled(), &logCore{})
	if err != nil {
		t.Fatal(err)
	}
	ours, etcds := settings(e), settings(embed.NewConfig())

	text, err := os.ReadFile("../../../internal/notes/etcd.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "\n| setting | our value | why |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	documented := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)`[ *]* \\| (\\S+) \\|").FindAllStringSubmatch(table, -1) {
		name, value := row[1], strings.Trim(row[2], "`")
		documented[name] = true
		if value == "none" {
			value = "[]"
		}
		if got, ok := ours[name]; !ok || got != value {
			t.Errorf("internal/notes/etcd.md has %s %s, the code %q", name, value, got)
		}
	}
	if len(documented) != strings.Count(table, "\n") {
		t.Errorf("read %d rows of %d", len(documented), strings.Count(table, "\n"))
	}
	for name, value := range ours {
		if value != etcds[name] && !documented[name] && name != "name" && name != "data-dir" && name != "initial-cluster" {
			t.Errorf("internal/notes/etcd.md lacks %s: etcd has %s, the code %s", name, etcds[name], value)
		}
	}
}

// settings are all settings that are no address or file, by the name of etcd's flag or feature.
func settings(e *embed.Config) map[string]string {
	out := map[string]string{
		"client-cert-auth":        fmt.Sprint(e.ClientTLSInfo.ClientCertAuth),
		"peer-client-cert-auth":   fmt.Sprint(e.PeerTLSInfo.ClientCertAuth),
		"listen-client-http-urls": fmt.Sprint(e.ListenClientHttpUrls),
		"socket-reuse-port":       fmt.Sprint(e.SocketOpts.ReusePort),
	}
	for f := range features.DefaultEtcdServerFeatureGates {
		out[string(f)] = fmt.Sprint(e.ServerFeatureGate.Enabled(f))
	}
	v := reflect.ValueOf(*e)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Tag.Get("json"); name != "" && name != "-" && name != "discovery-config" {
			out[name] = fmt.Sprint(v.Field(i))
		}
	}
	return out
}
