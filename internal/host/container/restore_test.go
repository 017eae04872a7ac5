package container

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/membership/host"
)

// restoringK3s also notes a restore. That fails or hangs if its flag says so.
const restoringK3s = `#!/bin/sh
case "$*" in
*--fail) echo 'no such snapshot'; exit 1;;
*--cluster-reset) echo "k3s restores with $K3S_TOKEN" >>"${0%/*}/calls"; exit;;
esac
echo "k3s $1" >>"${0%/*}/calls"
exec sleep 600
`

func TestRestoreThroughTheEntryPoint(t *testing.T) {
	r := newRig(t)
	r.write("k3s", restoringK3s)
	t.Setenv("K3S_TOKEN", "old")
	log := filepath.Join(r.dir, "k3s.log")
	restore := func(ctx context.Context, flag string) error {
		return r.client.RestoreK3s(ctx, []string{flag}, "a&b", log)
	}
	stop := r.startK3s()
	r.wantCalls("suffrage standby not-replaced", "k3s server")
	r.must(r.client.CheckCanRestore(t.Context()))
	if err := restore(t.Context(), "--cluster-reset"); err == nil || !strings.Contains(err.Error(), "stop it first") {
		t.Errorf("a restore beside the server: %v", err)
	}

	for _, unit := range k3sUnits {
		r.must(r.client.Enable(t.Context(), unit, false))
		r.must(r.client.Do(t.Context(), host.JobStop, unit))
	}
	r.wantCalls("suffrage lead --away")
	stop()
	stop = r.startK3s() // the server stays down, or the restore would be refused
	if f, err := r.client.File(t.Context(), host.Systemd{Name: "k3s.service"}); err != nil || f.Enabled != "disabled" {
		t.Errorf("the server is %s: %v", f.Enabled, err)
	}
	err := restore(t.Context(), "--fail")
	if said, _ := os.ReadFile(log); err == nil || string(said) != "no such snapshot\n" {
		t.Errorf("a failed restore gives %v, and logs %q", err, said)
	}

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- restore(ctx, "--hang") }()
	r.wantCalls("k3s server")
	cancel() // as when the command is killed: the next restore can run only if K3s ends too
	<-ended
	r.must(restore(t.Context(), "--cluster-reset"))
	r.wantCalls("k3s restores with a&b")

	r.must(r.server.Start(t.Context()))
	r.wantCalls("suffrage standby not-replaced", "k3s server")
	stop()
	r.startK3s()
	r.wantCalls("suffrage lead --away", "suffrage standby not-replaced", "k3s server")
}
