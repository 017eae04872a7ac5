package install

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/mesh-tests/apart"
)

func TestFirstTarget(t *testing.T) {
	e := &Installer{Settings: settings.Default()}
	for voters, want := range map[int]int{1: 0, 3: 0, 4: 0, 5: 5, 6: 5, 7: 7, 9: 7} {
		got := 0 // the settings decide
		if first := e.firstTarget(voters, "h1"); first != nil {
			got = first.Value
		}
		if got != want {
			t.Errorf("%d voters: the target is %d, want %d", voters, got, want)
		}
	}
}

// With the target of the settings, status would advise the owner of five servers to remove two.
func TestInitKeepsK3sServers(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	for servers, want := range map[int]int{1: 3, 5: 5} {
		t.Run(fmt.Sprint(servers), func(t *testing.T) {
			newSandboxHost(t).startK3s()
			e, err := New(t.Context(), onSandboxHost(Options{}))
			must(t, err)
			for i := 2; i <= servers; i++ {
				e.K3s.OtherServers = append(e.K3s.OtherServers, fmt.Sprint("127.0.0.", i))
			}
			_, _, err = e.Init(t.Context())
			must(t, err)
			if got := e.readPolicy(t.Context(), &identity.List{}).Target; got != want {
				t.Errorf("the target is %d, want %d", got, want)
			}
		})
	}
}

// The last step of an upgrade is init on any server. A script reads its exit code.
func TestInitEndsAnUpgradeOnAServerWithoutTheCA(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	h := newSandboxHost(t)
	h.startK3s()
	h.startFirstHost()
	must(t, h.join(t.Context()))
	h.api.mu.Lock()
	maps.DeleteFunc(h.api.objects, func(path string, _ []byte) bool { return strings.Contains(path, "/clusterroles/") })
	h.api.mu.Unlock()

	done, err := action.Apply(t.Context(), nil, &InitAction{Options: onSandboxHost(Options{})})
	must(t, err)
	if done.Result == nil || done.Result.Host != "h1" || !strings.Contains(done.Summary, "sudo suffrage host invite") {
		t.Errorf("got %+v", done)
	}
	if !slices.ContainsFunc(h.api.paths(), func(path string) bool { return strings.Contains(path, "/clusterroles/") }) {
		t.Errorf("the permissions are not renewed: %q", h.api.paths())
	}
}
