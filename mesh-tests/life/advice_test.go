package life

import (
	"slices"
	"strings"
	"testing"
)

func TestFindAdvice(t *testing.T) {
	for _, tt := range []struct {
		text string
		want []advice
	}{
		{"healthy: 3 of 3 voters answer; suffrage-agent runs, if suffrage status says so", nil},
		{"suffrage: the agent of h2 is silent", nil},
		{"choose one: suffrage lead HOST; or stay at three: suffrage target 3",
			[]advice{{line: "suffrage target 3", conditional: true}}},
		{"Waiting for h2: its agent does not answer; if it is gone for good:\n    sudo suffrage host replace h2\n",
			[]advice{{line: "sudo suffrage host replace h2", ifLost: true}}},
		{"  → on h2: systemctl status suffrage-member; if it is gone for good: sudo\n  suffrage host replace h2\n\nHOST",
			[]advice{{line: "systemctl status suffrage-member", where: "h2"}, {line: "sudo suffrage host replace h2", ifLost: true}}},
		{"  → on h2: systemctl status suffrage-member; if it is gone for good:\n  sudo suffrage host replace h2\nHOST",
			[]advice{{line: "systemctl status suffrage-member", where: "h2"}, {line: "sudo suffrage host replace h2", ifLost: true}}},
		{"if a majority is gone for good, run on a surviving voter: sudo suffrage cluster reset (docs/5-trouble/recovery.md)",
			[]advice{{line: "sudo suffrage cluster reset", where: aVoter, ifLost: true}}},
		{"  → Run on h2 or h3: sudo suffrage authority take\nnext line", []advice{{line: "sudo suffrage authority take", where: "h2"}}},
		{"Next: on each voter: sudo systemctl enable --now suffrage-controller",
			[]advice{{line: "sudo systemctl enable --now suffrage-controller", where: eachVoter}}},
		{"mount it; if you have deleted that file, on h1: sudo touch /srv/suffrage-role; K3s then starts",
			[]advice{{line: "sudo touch /srv/suffrage-role", where: "h1", conditional: true}}},
		{"the agent of h4 may not: run there: sudo suffrage standby prepare. Then wait.",
			[]advice{{line: "sudo suffrage standby prepare", where: "h4"}}},
		{"→ sudo suffrage resume\n\nTo finish the set-up:\n  get notifications:     sudo suffrage config set --local notify -\n", []advice{{line: "sudo suffrage resume"}}},
		{"run 'sudo suffrage host invite', then type it", []advice{{line: "sudo suffrage host invite"}}},
		{`To continue: sudo suffrage init --from /root/fleet.age --by "a, b"`,
			[]advice{{line: `sudo suffrage init --from /root/fleet.age --by "a, b"`}}},
		{"  sudo suffrage leave && sudo suffrage init", []advice{{line: "sudo suffrage leave"}, {line: "sudo suffrage init"}}},
	} {
		if got := findAdvice(tt.text); !slices.Equal(got, tt.want) {
			t.Errorf("%q:\n got %+v\nwant %+v", tt.text, got, tt.want)
		}
	}
}

func TestFindFinalWarning(t *testing.T) {
	const wrapped = "warning: the database is nearly full: defragment it:\n    suffrage db defrag"
	for text, want := range map[string]string{
		"done\nwarning: no backup\n":              "warning: no backup",
		"warning: no backup\n\n" + wrapped + "\n": wrapped,
		wrapped + "\ndone\n":                      "",
	} {
		if got := findFinalWarning(text); got != want {
			t.Errorf("%q: got %q", text, got)
		}
	}
}

func TestFindConfirmation(t *testing.T) {
	for text, want := range map[string]string{
		"needs a confirmation, and there is no terminal: add --yes":                   " --yes",
		"there is no terminal: add --confirm \"etcd is dead\non h1\" if that is true": ` --confirm "etcd is dead on h1"`,
		"without --yes it asks": "",
	} {
		if got := findConfirmation(text); got != want {
			t.Errorf("%q: got %q", text, got)
		}
	}
}

func TestFindQuotaCommands(t *testing.T) {
	const commands = "    sudo mkdir -p /etc/k3s\n    echo 'etcd-arg+: [quota-backend-bytes=64]' |\n      sudo tee /etc/k3s/quota.yaml\n" +
		"    sudo systemctl restart --no-block k3s"
	inDocker := translateQuotaCommands(commands, true)
	for _, printed := range []string{commands, inDocker} {
		text := "→ raise the quota:\n" + printed + "\n"
		if got := findQuotaCommands(text); translateQuotaCommands(got, false) != commands || len(findAdvice(text)) > 0 {
			t.Errorf("got %q, and the single commands %v", got, findAdvice(text))
		}
	}
	if strings.Contains(inDocker, "sudo") {
		t.Errorf("for Docker: %s", inDocker)
	}
}

func TestFindRest(t *testing.T) {
	for text, want := range map[string]string{
		"run: sudo suffrage status\n  → To finish: sudo suffrage authority replace\nK3s's own credentials on that host still work:\n": "sudo suffrage authority replace",
		"To finish the set-up:\n  create a backup key:   sudo suffrage snapshot key --new\n":                                          "",
	} {
		if got := findRest(text); got != want {
			t.Errorf("got %q, want %q from:\n%s", got, want, text)
		}
	}
}
