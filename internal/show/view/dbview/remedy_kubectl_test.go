package dbview

import "testing"

func TestResourceOf(t *testing.T) {
	for prefix, want := range map[string]string{
		"/registry/secrets/":                             "secrets",
		"/registry/minions/":                             "nodes",
		"/registry/ingress/":                             "ingresses",
		"/registry/controllers/":                         "replicationcontrollers",
		"/registry/reports.kyverno.io/ephemeralreports/": "ephemeralreports.reports.kyverno.io",
		"/registry/example.com/ranges/":                  "ranges.example.com",
		"/registry/masterleases/":                        "",
		"/registry/example.com/":                         "",
		"/registry/a;reboot/":                            "",
		"/registry/--all/":                               "",
		"/bootstrap/":                                    "",
		"/app/registry/secrets/":                         "",
	} {
		if got := resourceOf(prefix); got != want {
			t.Errorf("%s: got %q, want %q", prefix, got, want)
		}
	}
}
