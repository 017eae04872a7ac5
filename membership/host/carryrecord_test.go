package host

import (
	"testing"

	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3stest"
)

// The promoted host gets the same list as the server would from the same config.yaml. So does the next one.
func TestListCombinesAsOnTheServers(t *testing.T) {
	const newer = "disable: [metrics-server]"
	server := k3stest.NewFiles(t, "config.yaml", "disable: [coredns]", "config.yaml.d/50.yaml", "disable+: [local-storage]")
	server.Flags = "--disable traefik --disable servicelb"

	sent := server.Bundle()
	want := server.Put("config.yaml", newer).Bundle()

	for range 2 {
		in := newIncoming(t, sent)
		give(t, in.server(), in.start())
		sent = in.Bundle()

		in.Put("config.yaml", newer)
		_, err := in.Unit().UpdateAdditions(t.Context(), in.Path("config.yaml.d"), func(inputs *additions.Inputs) error {
			inputs.Role = additions.Voter
			return nil
		})
		in.Must(err)
		in.hasSettingsOf(want)
	}
}
