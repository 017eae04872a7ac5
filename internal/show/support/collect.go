package support

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"suffrage/internal/rules/distro"
)

// Host says where a host keeps things.
type Host struct {
	// Dir has the host's key and secrets, Records the recorded decisions.
	Dir, Records string
	// Kept has the secrets that the host has inherited.
	Kept string
	// Settings are the effective values by key. The file is not used, because its comments may hold anything.
	Settings map[string]string
	// SettingsErr is why they cannot be read. Then nobody knows where the secrets are.
	SettingsErr error
	// SecretFiles each hold one secret, such as a password. Empty names are ignored.
	SecretFiles []string
	// K3s is nil without K3s. K3sUnits may have its token in their environment.
	K3s      *distro.Paths
	K3sUnits []string
	// Run runs a command of Suffrage. It is called from several goroutines.
	Run func(ctx context.Context, args []string, stdout io.Writer) error
	// Others are the hosts whose parts the archive gets too. Ask returns what Share returns on one of them.
	Others []string
	Ask    func(ctx context.Context, host string) ([]File, error)
}

const (
	// timeout bounds all commands and logs together.
	timeout = time.Minute
	// maxPart bounds the output of a command and a log, and maxRecords each kind of recorded decisions, in bytes.
	maxPart, maxRecords = 1 << 20, 4 << 20
	// maxRecordFiles bounds the files of each kind.
	maxRecordFiles = 20
)

// command only reads. Its name becomes that of a file.
type command struct{ name, args string }

// hostCommands may have another answer on each host.
var hostCommands = []command{
	{"version.txt", "version"},
	{"status.txt", "status"},
	{"status.json", "status -o json"},
	{"settings-check.txt", "config check"},
}

// fleetCommands have the same answer on all hosts.
var fleetCommands = []command{
	{"versions.txt", "versions"},
	{"history.txt", "history --last 500"},
	{"operations.json", "operations list -o json"},
	{"rollout.txt", "rollout status"},
	{"settings-shared.txt", "config show"},
}

// ownServices are Suffrage's own. The logs of K3s and of the owner's programs could hold anything.
var ownServices = []string{"agent", "controller", "member", "address", "authority"}

// recordNames match the kinds of files in Host.Records. Their names begin with the time.
var recordNames = []*regexp.Regexp{
	regexp.MustCompile(`^[\w.:-]{1,100}\.inputs\.json$`),
	regexp.MustCompile(`^\d{8}\.(timeline|outlook)\.jsonl$`),
}

// Write collects everything into a new file. What cannot be collected is no error.
func Write(ctx context.Context, file string, h Host) (Archive, error) {
	if _, err := os.Lstat(file); err == nil {
		return Archive{}, fmt.Errorf("%s exists already: choose another name", file)
	}
	parts, hide := h.collect(ctx, slices.Concat(hostCommands, fleetCommands))
	if len(h.Others) > 0 {
		parts = dropNeverLed(parts)
	}
	others, missingHosts := h.collectOthers(ctx)
	if err := ctx.Err(); err != nil {
		return Archive{}, err
	}
	data, r, err := pack(append(parts, others...), hide, time.Now())
	if err != nil {
		return Archive{}, err
	}
	if err := save(file, data); err != nil {
		return Archive{}, fmt.Errorf("%w: choose another place", err)
	}
	r.File, r.MissingHosts = file, missingHosts
	return r, nil
}

// collect returns this host's parts, and the filter that they still have to pass.
func (h Host) collect(ctx context.Context, commands []command) ([]part, func(string) string) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	hide, unknown := h.filter(limited)
	parts := make([]part, len(commands), len(commands)+len(ownServices))
	var all sync.WaitGroup
	for i, c := range commands {
		all.Go(func() {
			var out tail
			err := h.Run(limited, strings.Fields(c.args), &out)
			parts[i] = out.part(c.name, err)
		})
	}
	logs := readLogs(limited, unknown)
	all.Wait()
	var settings strings.Builder
	for _, key := range slices.Sorted(maps.Keys(h.Settings)) {
		fmt.Fprintf(&settings, "%s: %s\n", key, h.Settings[key])
	}
	return slices.Concat(parts, []part{{name: "settings.txt", data: settings.String()}}, logs, readRecords(h.Records)), hide
}

var errNoPermission = errors.New("only root and the group systemd-journal may read them: see docs/3-activate/report.md#from-all-hosts")

// readLogs returns the journal of each service that has one. unknown is why this host's secrets could not be read.
func readLogs(ctx context.Context, unknown error) (parts []part) {
	if unknown != nil {
		return []part{{name: "logs", err: fmt.Errorf("run this with sudo and correct settings; without this host's secrets they cannot be filtered: %w", unknown)}}
	}
	if _, err := exec.LookPath("journalctl"); err != nil {
		return []part{{name: "logs", err: errors.New("this host has no journalctl")}}
	}
	for _, service := range ownServices {
		var out tail
		cmd := exec.CommandContext(ctx, "journalctl", "--quiet", "--no-pager", "--utc", "--output=short-iso", "--lines=5000", "--unit=suffrage-"+service)
		cmd.Stdout, cmd.WaitDelay = &out, time.Second
		err := cmd.Run()
		if err != nil && ctx.Err() == nil && len(out.data) == 0 && os.Geteuid() != 0 {
			return []part{{name: "logs", err: errNoPermission}}
		}
		p := out.part("logs/"+service+".log", err)
		if p.data = hideRequests(p.data); p.data != "" || p.err != nil {
			parts = append(parts, p)
		}
	}
	if len(parts) == 0 {
		return []part{{name: "logs", err: errors.New("the journal has none, or only root may read them")}}
	}
	return parts
}

// readRecords returns the newest recorded decisions.
func readRecords(dir string) (parts []part) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return []part{{name: "decisions", err: fmt.Errorf("%w: run this with sudo", err)}}
	}
	for _, kind := range recordNames {
		room, files := maxRecords, 0
		for _, e := range slices.Backward(entries) {
			if !kind.MatchString(e.Name()) {
				continue
			}
			data, err := readRegular(filepath.Join(dir, e.Name()), room)
			if files == maxRecordFiles || files > 0 && errors.Is(err, errTooLarge) {
				break
			}
			parts = append(parts, part{"decisions/" + e.Name(), data, err})
			room, files = room-len(data), files+1
		}
	}
	if len(parts) == 0 {
		return []part{{name: "decisions", err: errNeverLed}}
	}
	return parts
}

var errNeverLed = errors.New("this host's controller has never led: add --all-hosts, or run this on the other voters too")

// dropNeverLed removes a gap that is none in an archive of all hosts.
func dropNeverLed(parts []part) []part {
	return slices.DeleteFunc(parts, func(p part) bool { return errors.Is(p.err, errNeverLed) })
}

var errTooLarge = fmt.Errorf("it is larger than %d MiB", maxRecords>>20)

// readRegular follows no link, because root reads here and the services' user owns the directory.
func readRegular(path string, most int) (string, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return "", cmp.Or(err, errors.New("it is no regular file"))
	}
	data, err := io.ReadAll(io.LimitReader(f, int64(most)+1))
	if err == nil && len(data) > most {
		return "", errTooLarge
	}
	return string(data), err
}

// tail keeps the last maxPart bytes that are written to it.
type tail struct{ data []byte }

func (t *tail) Write(p []byte) (int, error) {
	if t.data = append(t.data, p...); len(t.data) > 2*maxPart {
		t.data = bytes.Clone(t.data[len(t.data)-maxPart-1:])
	}
	return len(p), nil
}

// part cuts at the start of a line, because the filter would miss half a secret.
func (t *tail) part(name string, err error) part {
	if len(t.data) <= maxPart {
		return part{name, string(t.data), err}
	}
	_, whole, _ := bytes.Cut(t.data[len(t.data)-maxPart:], []byte("\n"))
	return part{name, string(whole), cmp.Or(err, fmt.Errorf("only the last %d MiB is kept", maxPart>>20))}
}
