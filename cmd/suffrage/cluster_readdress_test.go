package main

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/daemon"
	"suffrage/internal/datastore/member"
)

// The roster has the new addresses, and the datastore the old ones.
func TestReaddress(t *testing.T) {
	f := newOrdered(t, nil, []string{"h1", "h2", "h3"})
	s := f.settings["h1"]
	m, err := s.MemberConfig()
	if err != nil {
		t.Fatal(err)
	}
	old := map[string]string{"h1": "https://10.1.1.1:2380", "h2": "https://10.1.1.2:2380", "h3": "https://10.1.1.3:2380"}
	if err := os.MkdirAll(filepath.Dir(m.DataDir), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := member.Create(m.DataDir, "h1", old, "suffrage"); err != nil {
		t.Fatal(err)
	}
	warned := func() string {
		var said bytes.Buffer
		if err := daemon.CheckDatastoreOwner(s, m, slog.New(slog.NewTextHandler(&said, nil))); err != nil {
			t.Fatalf("it may start: %v", err)
		}
		return said.String()
	}
	if said := warned(); !strings.Contains(said, "suffrage cluster readdress") {
		t.Errorf("the member says: %s", said)
	}
	out, errs, code := f.suffrage("h1", "cluster", "readdress")
	if code != exitOK || strings.Count(out, " is at https://127.") != 3 {
		t.Fatalf("exit %d: %s%s", code, out, errs)
	}
	own, others, err := member.ListedIn(m.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range append(others, own) {
		if l.PeerURLs[0] != s.Member.InitialCluster[l.Name] {
			t.Errorf("%s is listed at %v, want %s", l.Name, l.PeerURLs, s.Member.InitialCluster[l.Name])
		}
	}
	if said := warned(); said != "" {
		t.Errorf("all is well, and the member says: %s", said)
	}

	// One host alone has moved: the others keep the quorum, and etcd's own way works.
	own.PeerURLs = []string{old["h1"]}
	if err := member.Readdress(m.DataDir, []member.Listed{own}); err != nil {
		t.Fatal(err)
	}
	if said := warned(); !strings.Contains(said, "etcdctl member update "+own.ID+" --peer-urls="+s.Member.InitialCluster["h1"]) {
		t.Errorf("the member says: %s", said)
	}

	// Whose member is it? Then nothing is written.
	if err := os.RemoveAll(m.DataDir); err != nil {
		t.Fatal(err)
	}
	if err := member.Create(m.DataDir, "h1", map[string]string{"h1": old["h1"], "other": old["h2"]}, "suffrage"); err != nil {
		t.Fatal(err)
	}
	if out, errs, code := f.suffrage("h1", "cluster", "readdress"); code != exitFailed || !strings.Contains(errs, `nothing was changed`) || !strings.Contains(errs, `"other"`) {
		t.Errorf("exit %d: %s%s", code, out, errs)
	}
}
