package agent

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// The caller's key says who asks. A host that passes nothing on is no error.
func TestInheritanceKnowsItsCaller(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3")
	o := f.options("h1")
	o.Calls.Inheritance = func(_ context.Context, to string) (any, error) {
		if to != "h2" {
			return "secret", errors.New(to + " is no voter")
		}
		return "secret", nil
	}
	f.start(o)
	var got string
	if err := f.client("h3").Inheritance(t.Context(), "h1", &got); err == nil || !strings.Contains(err.Error(), "h3 is no voter") || got != "" {
		t.Errorf("a refused host gets %q, %v", got, err)
	}
	if err := f.client("h2").Inheritance(t.Context(), "h1", &got); err != nil || got != "secret" {
		t.Errorf("a voter gets %q, %v", got, err)
	}
}
