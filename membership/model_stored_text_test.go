package membership

import (
	"errors"
	"testing"
)

func TestStoredTextsRoundTrip(t *testing.T) {
	err := WrapSettingsError("h2", "10.0.0.2:7400", errors.New("timeout")).Error()
	note := formatFailedAct(StartMember, "h4", err)
	if released := "start-member h4: get K3s's settings from host h2 at 10.0.0.2:7400: timeout"; note != released {
		t.Errorf("wrote %q, but the last release reads %q", note, released)
	}

	if why, failed := parseFailedAct(note, StartMember, "h4"); !failed || why != err {
		t.Errorf("the note has the error %q, %t; want %q", why, failed, err)
	}
	if why, failed := parseFailedAct(note, StartMember, "h"); failed || why != note {
		t.Errorf("for another host the note has the error %q, %t", why, failed)
	}
	for text, want := range map[string]string{"agent: " + err: "h2", "h2 has a full disk": ""} {
		if got := parseSettingsError(text); got != want {
			t.Errorf("%q blames %q, want %q", text, got, want)
		}
	}
}

func TestStoppedOperationSaysWhoAndWhy(t *testing.T) {
	f := newFleet(3, 1)
	f.open("h3", "h4")
	f.in.Policy.Stop = &Stop{Operation: f.in.Open.ID, By: "anna", At: f.in.Now, Reason: "wrong host"}
	in := f.inputs()
	d := Decide(in)
	if d.Step == nil || d.Step.Outcome != Stopped {
		t.Fatalf("the decision is %v", d)
	}
	if ended := End(in, *d.Operation, Stopped); ended.StoppedBy() != "anna: wrong host" || ended.TurnedBack != "" {
		t.Errorf("the record is %+v", ended)
	}
}
