package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/lease"
	"suffrage/lease/kubernetes"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/kubetest"
)

func program(t *testing.T, variable string) string {
	t.Helper()
	if os.Getenv(variable) == "" {
		t.Skip("SKIPPED: make kube-test runs it")
	}
	return os.Getenv(variable)
}

// holder returns the other program that holds the Lease, or "".
func holder(t *testing.T, st *kubernetes.Store) string {
	t.Helper()
	uses, err := st.Uses(patient(t))
	if err != nil {
		t.Fatal(err)
	}
	if len(uses) == 0 {
		return ""
	}
	return uses[0].Holder
}

// cannotTake waits for the Lease for so long, and requires that another program keeps it.
func cannotTake(t *testing.T, st lease.Store, wait time.Duration, other string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	err := lease.Run(ctx, timing(), st, lease.NewHolder("h1"), "test", func(context.Context, *lease.Held) error { return nil })
	if held, ok := errors.AsType[*lease.HeldError](err); !ok || held.Foreign != other {
		t.Fatalf("the wait ended with %v, want the Lease held by %s", err, other)
	}
}

// kube-scheduler runs client-go's leader election unchanged, on any Lease.
func TestSharedWithClientGo(t *testing.T) {
	t.Parallel()
	scheduler := program(t, "SUFFRAGE_KUBE_SCHEDULER")
	s := kubetest.New(t)
	s.Namespace(t, "fleet")
	st := open(t, s, kubetest.Admin, "fleet")
	start := func() (stop func()) {
		cmd := exec.Command(scheduler, "--kubeconfig", s.Kubeconfig(t, kubetest.Admin), "--secure-port=0",
			"--leader-elect-resource-namespace=fleet", "--leader-elect-resource-name="+lease.Name,
			"--leader-elect-lease-duration=20s", "--leader-elect-renew-deadline=18s", "--leader-elect-retry-period=500ms")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		stop = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
		t.Cleanup(stop)
		return stop
	}
	leads := func() {
		polltest.Until(t, kubetest.Patience, "the scheduler leads", func() bool { return holder(t, st) != "" })
	}

	// It creates the Lease, and keeps it for longer than either duration.
	kill := start()
	leads()
	cannotTake(t, st, 25*time.Second, holder(t, st))

	// Its Lease expires. The next one waits for longer than Suffrage's duration, until the release.
	kill()
	err := lease.Run(patient(t), timing(), st, lease.NewHolder("h1"), "test", func(ctx context.Context, h *lease.Held) error {
		start()
		select {
		case <-ctx.Done():
		case <-time.After(25 * time.Second):
		}
		return h.Write(ctx, []byte("step 6"))
	})
	if err != nil {
		t.Fatal(err)
	}
	leads()
	if seen, err := st.Get(patient(t)); err != nil || string(seen.Record.Journal) != "step 6" {
		t.Errorf("the scheduler left %+v (%v), want the journal", seen.Record, err)
	}
}

// A script takes the Lease in the middle of an operation, and releases it. The next holder continues.
func TestSharedWithScript(t *testing.T) {
	t.Parallel()
	kubectl := program(t, "SUFFRAGE_KUBECTL")
	s, st := fleet(t)
	kv, kubeconfig := etcdOf(t, s), s.Kubeconfig(t, kubetest.Admin)
	shared := etcd.SharedLease(st, st.EtcdKey(), kv)
	script := func(verb, spec string) {
		t.Helper()
		object := `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"fleet-regrade"},"spec":` + spec + `}`
		args := append(strings.Fields(verb), "-f", "-")
		if verb == "patch" {
			args = []string{"patch", "lease", lease.Name, "--type=merge", "-p", object}
		}
		cmd := exec.CommandContext(t.Context(), kubectl, append(args, "--kubeconfig", kubeconfig, "--cache-dir", t.TempDir(), "-n", "fleet")...)
		cmd.Stdin = strings.NewReader(object)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("kubectl %s: %v: %s", verb, err, out)
		}
	}
	renewed := time.Now().UTC().Truncate(time.Second)
	take := fmt.Sprintf(`{"holderIdentity":"script\u001b[2J","leaseDurationSeconds":600,"renewTime":%q}`, renewed.Format("2006-01-02T15:04:05.000000Z"))
	want := kubernetes.Use{Namespace: "fleet", Holder: "script [2J", Until: renewed.Add(10 * time.Minute)}

	var open *membership.Operation
	var term lease.Term
	hold := func(then func(context.Context, etcd.Journal) error) error {
		return lease.Run(patient(t), timing(), shared, lease.NewHolder("h1"), "test", func(ctx context.Context, h *lease.Held) error {
			journal := etcd.NewJournal(h)
			if op, err := journal.Load(); err != nil || (op == nil) != (open == nil) || op != nil && op.ID != open.ID || h.Term() <= term {
				t.Errorf("term %d has the operation %v (%v), want %v and a term above %d", h.Term(), op, err, open, term)
			}
			term = h.Term()
			return then(ctx, journal)
		})
	}
	for i, verb := range []string{"patch", "replace", "replace --force"} {
		err := hold(func(ctx context.Context, j etcd.Journal) error {
			open = &membership.Operation{ID: fmt.Sprint("op-", i), Begun: renewed}
			if err := j.Save(ctx, open); err != nil {
				return err
			}
			script(verb, take)
			return j.Check(ctx)
		})
		if !errors.Is(err, lease.ErrLost) {
			t.Fatalf("%s: the holder ended with %v, want ErrLost", verb, err)
		}
		if uses, err := st.Uses(patient(t)); err != nil || len(uses) != 1 || uses[0] != want {
			t.Errorf("%s: other programs use %v (%v), want %v", verb, uses, err, want)
		}
		if op, _, err := shared.Open(patient(t)); err != nil || op == nil || op.ID != open.ID {
			t.Errorf("%s: the open operation is %v (%v), want %s", verb, op, err, open.ID)
		}
		cannotTake(t, shared, 5*time.Second, want.Holder)
		script(verb, `{"holderIdentity":""}`)
		if _, err := shared.Right(term)(patient(t)); !errors.Is(err, lease.ErrLost) {
			t.Errorf("%s: the right of the old holder gave %v, want ErrLost", verb, err)
		}
	}

	// An operation that has ended does not come back.
	if err := hold(func(ctx context.Context, j etcd.Journal) error { return j.Save(ctx, nil) }); err != nil {
		t.Fatal(err)
	}
	script("replace", take)
	if op, _, err := shared.Open(patient(t)); err != nil || op != nil {
		t.Errorf("the open operation is %v (%v), want none", op, err)
	}
}
