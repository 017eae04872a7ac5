package admission

import (
	"testing"

	"suffrage/internal/base/identity"
)

// newCode returns the code of a new invitation.
func (r *rig) newCode(t *testing.T) Code {
	t.Helper()
	var invited Invited
	r.must(r.command(t, "invite", OwnerRequest{}, &invited))
	code, err := ParseCode(invited.Code)
	r.must(err)
	return code
}

func TestOnlyAFirstVoterNeedsTheFleetsMinorRelease(t *testing.T) {
	for name, c := range map[string]struct {
		etcd         string
		founded, k3s bool
		want         Reason
	}{
		"a first voter with another patch": {etcd: "3.7.5"},
		"a first voter with another minor": {etcd: "3.8.0", want: OtherEtcd},
		"a first voter without a version":  {want: OtherEtcd},
		"a standby with another minor":     {etcd: "3.8.0", founded: true},
		"K3s runs etcd":                    {etcd: "3.8.0", k3s: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			h2 := r.newcomer(2)
			h2.Etcd = c.etcd
			if c.k3s {
				r.kubernetes, h2.K3s = &fakeKubernetes{name: "ours"}, "ours"
			}
			if c.founded {
				r.must(r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { l.Voters = 1; return true, nil }))
			}
			r.run(t)
			code := r.newCode(t)

			checkErr := h2.Check(t.Context(), code)
			_, joinErr := h2.Join(t.Context(), code)
			for _, err := range []error{checkErr, joinErr} {
				if refusalReason(err) != c.want || (err == nil) != (c.want == "") {
					t.Errorf("got %v, want the refusal %q", err, c.want)
				}
			}
		})
	}
}

func TestCheckUsesNoCode(t *testing.T) {
	r := newRig(t)
	r.run(t)
	code, h2, h3 := r.newCode(t), r.newcomer(2), r.newcomer(3)
	if err := h2.Check(t.Context(), code); err != nil || len(r.List().Hosts) != 1 {
		t.Fatalf("%v, with %d hosts", err, len(r.List().Hosts))
	}
	if _, err := h3.Join(t.Context(), code); err != nil {
		t.Errorf("after a check with another key: %v", err)
	}
	if err := h2.Check(t.Context(), code); refusalReason(err) != UsedCode {
		t.Errorf("a used code: %v", err)
	}
	if err := h2.Check(t.Context(), NewCode(r.Fingerprint())); refusalReason(err) != WrongCode {
		t.Errorf("an unknown code: %v", err)
	}
}
