package localetcd

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
)

func TestDialFindsEitherLoopback(t *testing.T) {
	for _, tt := range []struct{ listens, asked, want string }{
		{listens: "127.0.0.1", asked: "127.0.0.1", want: "127.0.0.1"},
		{listens: "::1", asked: "127.0.0.1", want: "::1"},
		{listens: "::1", asked: "::1", want: "::1"},
		{listens: "::1", asked: "127.0.0.2"}, // the owner has chosen that address
		{listens: "127.0.0.2", asked: "127.0.0.1"},
	} {
		t.Run(tt.listens+" as "+tt.asked, func(t *testing.T) {
			l, err := net.Listen("tcp", net.JoinHostPort(tt.listens, "0"))
			if err != nil && tt.listens == ipv6 {
				t.Skip("SKIPPED: this machine has no IPv6")
			}
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			port := l.Addr().String()[strings.LastIndex(l.Addr().String(), ":")+1:]
			asked := net.JoinHostPort(tt.asked, port)

			conn, err := Dial(t.Context(), "tcp", asked)
			if tt.want == "" {
				if !errors.Is(err, syscall.ECONNREFUSED) || !strings.Contains(err.Error(), asked) {
					t.Errorf("got %v, want a refusal at %s", err, asked)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if got := conn.RemoteAddr().String(); got != net.JoinHostPort(tt.want, port) {
				t.Errorf("connected to %s, want %s", got, tt.want)
			}
		})
	}
}
