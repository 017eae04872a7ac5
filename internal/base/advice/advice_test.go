package advice

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"strings"
	"testing"
)

const inSuffrage = "docker compose exec suffrage "

func readInDocker(t *testing.T) {
	SetReader(&Docker{K3sService: "server"})
	t.Cleanup(func() { SetReader(nil) })
}

func TestCommandsAreRenderedForTheReader(t *testing.T) {
	readInDocker(t)
	for _, c := range []struct {
		command       Command
		plain, docker string
	}{
		{Run("suffrage target %d", 3), "suffrage target 3", inSuffrage + "suffrage target 3"},
		{Sudo("suffrage host pin %s", []string{"a", "b"}).On("h1"), "on h1: sudo suffrage host pin a b", "on h1: " + inSuffrage + "suffrage host pin a b"},
		{Run("suffrage cluster reset").As("suffrage"), "sudo -u suffrage suffrage cluster reset", inSuffrage + "suffrage cluster reset"},
		{Sudo("systemctl restart --no-block %s.service", "k3s"), "sudo systemctl restart --no-block k3s.service", inSuffrage + "suffrage container service restart k3s.service"},
		{Sudo("systemctl restart suffrage-member"), "sudo systemctl restart suffrage-member", "sudo systemctl restart suffrage-member"},
		{Sudo("systemctl daemon-reload"), "sudo systemctl daemon-reload", "docker compose up -d (this restarts K3s)"},
		{Run("systemctl status suffrage-agent"), "systemctl status suffrage-agent", "docker compose logs suffrage"},
		{Run("journalctl -u k3s*"), "journalctl -u 'k3s*'", "docker compose logs server"},
		{Run("journalctl -k"), "journalctl -k", "journalctl -k"},
		{Sudo("rm -r %s", "/a b"), "sudo rm -r '/a b'", "docker compose exec server rm -r '/a b'"},
		{Sudo("suffrage leave"), "sudo suffrage leave", "the steps in docs/2-install/docker.md#leave"},
		{Command{}, "", ""},
	} {
		if c.command.Plain() != c.plain || c.command.String() != c.docker {
			t.Errorf("got %q and %q, want %q and %q", c.command.Plain(), c.command, c.plain, c.docker)
		}
	}
}

func TestCommandsFitTheHostsThatTheyName(t *testing.T) {
	RecordHost("l1", true)
	RecordHost("l2", true)
	RecordHost("w1", false)
	FitHosts(true)
	defer FitHosts(false)
	const systemd, docker = "systemctl status suffrage-agent", "docker compose logs suffrage"
	want := func(hosts, want string) {
		t.Helper()
		next := From(Run(systemd).On(hosts))
		if next.String() != want || next.Plain() != "on "+hosts+": "+systemd {
			t.Errorf("got %q and %q, want %q", next, next.Plain(), want)
		}
	}
	want("l1", "on l1: "+docker)
	want("l1, w1, l2, new", "on l1, l2: "+docker+"; on w1, new: "+systemd)
	readInDocker(t)
	want("w1", "on w1: "+systemd)
	want("l1", "on l1: "+docker)
	if note := OtherHostNote("on l1: " + docker); note != "" {
		t.Errorf("a known host gets %q", note)
	}
	want("new", "on new: "+docker)
}

func TestAValueStaysOneArgument(t *testing.T) {
	for _, value := range []string{"", "a b", "it's", "$HOME", "a; echo b", "*", "%s", `"\`, "~"} {
		line := Run("printf %s %s --by %s", "<%s>", value, value).Plain()
		if out, err := exec.Command("sh", "-c", line).Output(); err != nil || string(out) != "<"+value+"><--by><"+value+">" {
			t.Errorf("%s prints %q: %v", line, out, err)
		}
	}
}

func TestTextfFormatsLikeSprintf(t *testing.T) {
	for _, format := range []string{"%s %d %v", "%.2q is 100%% of %03d: %s.", "%[2]d %s %[1]s"} {
		values := []any{"host", 7, Run("suffrage status")}
		if got, want := Textf(format, values...).Plain(), fmt.Sprintf(format, values...); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnErrorIsRenderedWhereItIsRead(t *testing.T) {
	const outside = "sudo suffrage leave"
	err := fmt.Errorf("h1: %w.", Errorf("%s: %w: %s", outside, fs.ErrClosed, Sudo("suffrage status")))
	if !errors.Is(err, fs.ErrClosed) {
		t.Error("the cause is lost")
	}
	sent, _ := json.Marshal(Of(err))
	var got Text
	if err := json.Unmarshal(sent, &got); err != nil {
		t.Fatal(err)
	}
	readInDocker(t)
	if want := "h1: " + outside + ": file already closed: " + inSuffrage + "suffrage status."; got.Or(err.Error()).String() != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if other := got.Or(outside); other.String() != outside {
		t.Errorf("advice replaces a text that says something else: %s", other)
	}
}

func TestOptionalClausesCanBeDropped(t *testing.T) {
	text := Textf("repair it%s; then: %s", Optionalf(", or: %s", Run("suffrage swap OUT IN")), Run("suffrage plan"))
	if got := text.MapOptional(func(Text) Text { return nil }).Plain(); got != "repair it; then: suffrage plan" {
		t.Error(got)
	}
}

func TestOnlyAdviceForOtherHostsGetsANote(t *testing.T) {
	readInDocker(t)
	if note := OtherHostNote(Sudo("suffrage status").There().String()); !strings.Contains(note, "systemd") {
		t.Errorf("the note is %q", note)
	}
	if note := OtherHostNote("on h1: " + Sudo("suffrage init").String()); note != "" {
		t.Errorf("a command for this host gets %q", note)
	}
}
