package overlay

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"suffrage/internal/demo"
	"suffrage/internal/fleet/settings"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/pages"
)

// labLogin is the user who registers all devices, also the tagged ones.
const labLogin = "user-123@fake-control.example.net"

// The fleet is h1. The other devices call its web UI and its API, as the manual says.
func TestProvenNames(t *testing.T) {
	program := os.Getenv("SUFFRAGE_BIN")
	if program == "" {
		t.Skip("SKIPPED, nothing was proven: SUFFRAGE_BIN is not set: make tailscale-test")
	}
	for _, tool := range []string{"curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("SKIPPED, nothing was proven: there is no %s here", tool)
		}
	}
	n := newTailnet(t, 5, "", "", "tag:ci", "tag:wall", "tag:other")
	h1, laptop, ci, wall, other := n.hosts[0], n.hosts[1], n.hosts[2], n.hosts[3], n.hosts[4]
	n.hosts = n.hosts[:1]
	f, address := n.install(program), n.address(h1).String()
	url, loopback := "http://"+address+":7403", "http://127.0.0.1:7403"

	script := "set -eo pipefail; cd " + laptop.Dir
	inLab := strings.NewReplacer("100.64.0.1", address, "anna@example.com", labLogin, "curl ", "curl --noproxy '*' ")
	for _, page := range []string{"docs/4-operate/web-ui.md", "docs/4-operate/api.md"} {
		for _, c := range pages.Of(t, pages.Tailnet, page) {
			if command, is := strings.CutPrefix(inLab.Replace(c.Text), "sudo suffrage config set --local "); is {
				f.setLocal(command)
			} else {
				script += "\n" + command
			}
		}
	}
	f.setLocal("controller.page.writes true")

	// The controller starts while its host lacks the address, as it may after a boot.
	_, err := n.tailscale(h1, "down")
	n.do(err)
	n.start(h1, "controller", f.command(0, "controller")...)
	f.awaitAnswer(h1, "200", "openapi:", loopback+"/v1/openapi.yaml")
	_, err = n.tailscale(h1, "up")
	n.do(err)

	const pause = `{"action": "pause"}`
	f.awaitAnswer(laptop, "200", "digest", url+"/v1/plan", "--json", pause)
	f.awaitAnswer(wall, "200", `"quorum"`, url+"/v1/fleet")
	f.awaitAnswer(wall, "403", "tailscale.operators", url+"/v1/plan", "--json", pause)
	f.awaitAnswer(other, "403", "knows you as tag:other", url)
	f.awaitAnswer(h1, "403", "itself proves no name", url)
	f.awaitAnswer(h1, "403", "tailscaled does not know", url, "--interface", lab.Address(1).String())

	n.wait("the manual's calls pin h1", func() (string, bool) { // the plan changes while the first windows fill
		out, err := laptop.Run(t.Context(), "bash", "-c", script)
		t.Logf("%.900s", out)
		return out + said(err), err == nil && strings.Contains(out, `"repeated": false`)
	})
	f.awaitAnswer(laptop, "200", `"repeated": true`, url+"/v1/apply", "--json", "@"+laptop.Dir+"/apply.json")
	f.awaitAnswer(ci, "409", "plan-changed", url+"/v1/apply", "--json", "@"+laptop.Dir+"/apply.json")
	f.sendForm(ci, url, "pause")
	f.sendForm(h1, loopback, "resume") // ssh -L arrives there

	history, err := f.suffrage(0, "history")
	n.do(err)
	t.Log(history)
	for _, want := range []string{
		labLogin + `, through the API on h1 from h2 +` + labLogin + ` \(Tailscale\) +host pin h1 +in the rack`,
		`tag:ci, through the page on h1 from h3 +tag:ci \(Tailscale\) +pause`,
		`ben, through the page on h1 from 127.0.0.1:\d+ +unproven +resume`,
	} {
		if found := regexp.MustCompile(want).FindAllString(history, -1); len(found) != 1 {
			t.Errorf("the history has %d entries like %s", len(found), want)
		}
	}

	n.do(os.Remove(n.socket(h1)))
	f.awaitAnswer(laptop, "403", "cannot ask tailscaled", url)
}

// setLocal edits h1's file as `config set --local` does. The command itself would call the machine's systemd.
func (f *fleet) setLocal(keyAndValue string) {
	f.t.Helper()
	key, value, _ := strings.Cut(keyAndValue, " ")
	path := f.files.Hosts[0].Path(demo.ConfigFile)
	data, err := os.ReadFile(path)
	f.do(err)
	data, _, err = settings.Change{Set: map[string]string{key: value}}.ApplyLocal(path, data)
	f.do(err)
	f.do(os.WriteFile(path, data, 0o600))
}

// awaitAnswer calls curl on a host until the answer has a status and a text. A call that must be refused may
// never succeed meanwhile.
func (f *fleet) awaitAnswer(h *lab.Host, status, text string, args ...string) (answer string) {
	f.t.Helper()
	curl := append([]string{"curl", "-sS", "--noproxy", "*", "--max-time", "40", "-w", "%{http_code}"}, args...)
	f.wait(h.Name+" gets "+status+" with "+text, func() (string, bool) {
		var err error
		answer, err = h.Run(f.t.Context(), curl...)
		if status != "200" && strings.HasSuffix(answer, "200") {
			f.t.Fatalf("%s: %q succeeds: %s", h.Name, args, answer)
		}
		return answer + said(err), strings.HasSuffix(answer, status) && strings.Contains(answer, text)
	})
	return answer
}

// sendForm confirms an action in the web UI, and claims to be ben.
func (f *fleet) sendForm(h *lab.Host, url, verb string) {
	f.t.Helper()
	const sealField = `name="seal" value="`
	_, rest, _ := strings.Cut(f.awaitAnswer(h, "200", sealField, url+"/owner?verb="+verb), sealField)
	seal, _, _ := strings.Cut(rest, `"`)
	f.awaitAnswer(h, "200", "Done", url+"/owner", "-H", "Origin: "+url, "-d", "by=ben&verb="+verb+"&seal="+seal)
}
