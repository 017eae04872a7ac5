package nearby

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"unicode"

	"github.com/miekg/dns"

	"suffrage/internal/base/identity"
)

var h1 = Fleet{Host: "h1", Authority: netip.MustParseAddrPort("100.64.0.1:7404"), Fingerprint: identity.Fingerprint{1, 2, 3}}

// answer is what the authority of a fleet answers.
func answer(t testing.TB, f Fleet) *dns.Msg {
	t.Helper()
	m := &dns.Msg{MsgHdr: dns.MsgHdr{Response: true}, Compress: true}
	m.Answer = zone(func() Fleet { return f }).Records(dns.Question{Name: "_suffrage._tcp.local.", Qtype: dns.TypePTR})
	if len(m.Answer) != 4 {
		t.Fatalf("records: %v", m.Answer)
	}
	return m
}

func packed(t testing.TB, m *dns.Msg) []byte {
	t.Helper()
	b, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestParse(t *testing.T) {
	six := Fleet{"home", netip.MustParseAddrPort("[fd7a::1]:7999"), h1.Fingerprint}
	for _, f := range []Fleet{h1, six} {
		if got, err := parse(packed(t, answer(t, f))); err != nil || got != f {
			t.Errorf("got %+v, %v; want %+v", got, err, f)
		}
	}
	txt := func(m *dns.Msg, texts ...string) { m.Answer[3].(*dns.TXT).Txt = texts }
	key := "fingerprint=" + h1.Fingerprint.String()
	for _, tt := range []struct {
		why, want string
		change    func(*dns.Msg)
	}{
		{"a question", "no announcement", func(m *dns.Msg) { m.Response = false }},
		{"nothing", "no announcement", func(m *dns.Msg) { m.Answer = nil }},
		{"a printer", "no announcement", func(m *dns.Msg) { m.Answer[1].Header().Name = "a._ipp._tcp.local." }},
		{"no port", "no announcement", func(m *dns.Msg) { m.Answer[1].(*dns.SRV).Port = 0 }},
		{"no address", "no address", func(m *dns.Msg) { m.Answer = append(m.Answer[:2:2], m.Answer[3]) }},
		{"an address of many hosts", "belongs to one host", func(m *dns.Msg) { m.Answer[2].(*dns.A).A = net.IPv4(224, 0, 0, 1) }},
		{"no name", "name", func(m *dns.Msg) { txt(m, key) }},
		{"a name that acts on a terminal", "a DNS name", func(m *dns.Msg) { txt(m, "host=\x1b[2J", key) }},
		{"a name that goes on as a command", "a DNS name", func(m *dns.Msg) { txt(m, "host=h1; reboot", key) }},
		{"a long name", "a DNS name", func(m *dns.Msg) { txt(m, "host="+strings.Repeat("a", 200), key) }},
		{"no key", "no fingerprint", func(m *dns.Msg) { txt(m, "host=h1") }},
		{"a wrong key", "is no fingerprint", func(m *dns.Msg) { txt(m, "host=h1", "fingerprint=SHA256:x") }},
	} {
		m := answer(t, h1)
		tt.change(m)
		if got, err := parse(packed(t, m)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %+v, %v; want %q", tt.why, got, err, tt.want)
		}
	}
}

// FuzzParse reads any packet. If it gives a fleet, that one can be shown safely, and announced again unchanged.
func FuzzParse(f *testing.F) {
	whole := packed(f, answer(f, h1))
	f.Add(whole)
	f.Add(whole[:len(whole)/2])
	f.Add(packed(f, answer(f, Fleet{"home", netip.MustParseAddrPort("[fd7a::1]:7999"), h1.Fingerprint})))
	f.Fuzz(func(t *testing.T, packet []byte) {
		got, err := parse(packet)
		if err != nil {
			return
		}
		shown := got.Host + got.Authority.String() + got.Fingerprint.String()
		if len(shown) > 200 || strings.ContainsFunc(shown, func(r rune) bool { return r > unicode.MaxASCII || !unicode.IsGraphic(r) || r == ' ' }) {
			t.Errorf("%q", shown)
		}
		if again, err := parse(packed(t, answer(t, got))); err != nil || again != got {
			t.Errorf("%+v became %+v, %v", got, again, err)
		}
	})
}
