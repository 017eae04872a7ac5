package sockets

import (
	"net/netip"
	"strings"
	"testing"
)

const six = `  sl  local_address remote_address st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0000000000000000FFFF00000100007F:094B 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 1 1 0
   1: 00000000000000000000000000000000:192B 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 2 1 0
`

func TestListeners(t *testing.T) {
	got, err := parseListeners(strings.NewReader(six))
	if err != nil || len(got) != 2 || got[0].At.String() != "127.0.0.1:2379" || got[1].At.String() != "[::]:6443" {
		t.Errorf("%v %v", got, err)
	}
	if !got[1].Occupies(netip.MustParseAddrPort("100.64.0.4:6443")) || got[0].Occupies(netip.MustParseAddrPort("100.64.0.4:2379")) {
		t.Error("a wildcard takes every address, another address takes none")
	}
	if _, err := parseListeners(strings.NewReader("x\n 0: zz:1 0 0A 0 0 0 0 0 1\n")); err == nil {
		t.Error("nonsense was read")
	}
}

func FuzzListeners(f *testing.F) {
	f.Add(six)
	f.Fuzz(func(_ *testing.T, s string) { _, _ = parseListeners(strings.NewReader(s)) })
}
