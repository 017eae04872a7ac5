package container

import (
	"strings"
	"testing"
)

func TestTranslate(t *testing.T) {
	t.Setenv(serviceVariable, "server")
	for native, want := range map[string]string{
		"  → To continue: sudo suffrage init --from own":                 "  → To continue: EXEC suffrage init --from own",
		"suffrage status; then 'sudo\n  suffrage plan'":                  "EXEC suffrage status; then 'EXEC suffrage plan'",
		"sudo -u suffrage suffrage cluster reset":                        "EXEC suffrage cluster reset",
		"stop it: sudo systemctl disable --now suffrage-controller k3s":  "stop it: EXEC suffrage container service disable --now suffrage-controller k3s",
		"sudo systemctl restart --no-block k3s.service":                  "EXEC suffrage container service restart k3s.service",
		"(journalctl -u suffrage-authority says more)":                   "(docker compose logs suffrage says more)",
		"see journalctl -u 'k3s*', or systemctl status k3s.service.":     "see docker compose logs server, or docker compose logs server.",
		"run: systemctl daemon-reload (K3s need not restart)":            "run: docker compose up -d (this restarts K3s)",
		"first run: sudo rm -r /var/lib/suffrage/restore":                "first run: docker compose exec server rm -r /var/lib/suffrage/restore",
		"suffrage: the user suffrage owns /var/lib/suffrage status.json": "",
		"localhost/suffrage container setup; journalctl -k":              "",
		"sudo systemctl restart suffrage-member":                         "",
	} {
		if want = strings.ReplaceAll(want, "EXEC", Exec); want == "" {
			want = native
		}
		t.Setenv(variable, "")
		if got := Translate(native); got != native {
			t.Errorf("outside a container %q became %q", native, got)
		}
		t.Setenv(variable, "1")
		if got := Translate(native); got != want || Translate(got) != got {
			t.Errorf("%q became\n%q, and then\n%q, want\n%q", native, got, Translate(got), want)
		}
	}
}

func TestOnlyAdviceForOtherHostsGetsANote(t *testing.T) {
	t.Setenv(variable, "1")
	for message, want := range map[string]bool{
		"  sudo suffrage join 192.0.2.1 CODE":       true,
		"→ on h1: journalctl -u suffrage-agent":     true,
		"Look there: sudo suffrage status":          true,
		"on each voter: sudo suffrage snapshot key": true,
		"To continue: sudo suffrage init":           false,
		"on h1: nothing to do there":                false,
	} {
		if note := OtherHostNote(Translate(message)); (note != "") != want {
			t.Errorf("%q gets the note %q", message, note)
		}
	}
}
