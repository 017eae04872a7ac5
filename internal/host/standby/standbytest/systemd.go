package standbytest

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"suffrage/internal/host/services"
	"suffrage/membership/host"
)

// Systemd is a service manager that has loaded the units of a root, and knows as much of
// them as is asked here.
type Systemd struct {
	services.Manager
	root    string
	loaded  map[string]string
	Running map[string]bool
	// Started is when the running units have started. By default each has another time, long ago.
	Started time.Time
	// Waiting has the units that have no process, and that Restart= will start.
	Waiting map[string]bool
	// ShowsEnvironmentFiles lets File name them. Otherwise readers take those of K3s's installer.
	ShowsEnvironmentFiles bool
	Err                   error // of everything: there is no systemd
}

var places = []string{dropInDir, localUnitDir, packagedUnitDir}

// Text is all that the files say of a unit now.
func (f *Systemd) Text(name string) (text, fragment string, dropIns []string) {
	for _, p := range places {
		if b, err := os.ReadFile(filepath.Join(f.root, p, name)); err == nil {
			text, fragment = string(b), filepath.Join(p, name)
			break
		}
	}
	found, _ := filepath.Glob(filepath.Join(f.root, dropInDir, name+".d", "*.conf"))
	local, _ := filepath.Glob(filepath.Join(f.root, localUnitDir, name+".d", "*.conf"))
	found = append(found, local...)
	slices.SortFunc(found, func(a, b string) int { return strings.Compare(filepath.Base(a), filepath.Base(b)) })
	for _, d := range found {
		b, _ := os.ReadFile(d)
		text += "\n" + string(b)
		dropIns = append(dropIns, strings.TrimPrefix(d, f.root))
	}
	return text, fragment, dropIns
}

// File reads a unit from the files.
func (f *Systemd) File(_ context.Context, u host.Systemd) (out host.UnitFile, err error) {
	if f.Err != nil {
		return out, f.Err
	}
	text, fragment, dropIns := f.Text(u.Name)
	if to, err := os.Readlink(filepath.Join(f.root, dropInDir, u.Name)); err == nil && to == "/dev/null" {
		return host.UnitFile{Loaded: "masked"}, nil
	}
	if fragment == "" {
		return host.UnitFile{Loaded: "not-found"}, nil
	}
	out = host.UnitFile{Loaded: "loaded", Fragment: fragment, DropIns: dropIns, Enabled: "disabled", Running: f.Running[u.Name]}
	if out.Running {
		out.Started = cmp.Or(f.Started, time.Unix(int64(len(u.Name)), 0))
	}
	out.Stale = f.loaded[u.Name] != text
	if _, err := os.Lstat(f.Link(u.Name)); err == nil {
		out.Enabled = "enabled"
	}
	honours := 0 // of the two lines that a fence needs
	for lines := bufio.NewScanner(strings.NewReader(strings.ReplaceAll(text, "\\\n", " "))); lines.Scan(); {
		if cmd, is := strings.CutPrefix(lines.Text(), "ExecStart="); is {
			out.Program = splitWords(cmd)
		}
		if v, is := strings.CutPrefix(lines.Text(), "Environment="); is {
			out.Environment = append(out.Environment, splitWords(v)...)
		}
		if file, is := strings.CutPrefix(lines.Text(), "EnvironmentFile=-"); is && f.ShowsEnvironmentFiles {
			out.EnvironmentFiles = append(out.EnvironmentFiles, file)
		}
		assert, test, fence := "!", "! ", u.Data+"/fence.json"
		if u.Behind {
			assert, test = "", ""
		}
		switch lines.Text() {
		case "AssertPathExists=" + assert + fence, "ExecCondition=test " + test + "-e " + fence,
			"ExecCondition=-/bin/sh -c 'test " + test + `-e "` + fence + `" || exec timeout 3 systemctl stop %n'`:
			honours++
		}
	}
	if honours < 2 {
		out.Unsafe = errors.New("it ignores the fence")
	} else if u.K3s {
		var command []string
		if command, out.Unsafe = (out.K3sUnit(u.Name, f.root)).Command(); out.Unsafe == nil {
			out.Unsafe = u.Takes(command)
		}
	}
	return out, nil
}

var word = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)

// splitWords returns the words of a value without their quotes.
func splitWords(value string) (words []string) {
	for _, w := range word.FindAllString(value, -1) {
		words = append(words, strings.Trim(w, `'"`))
	}
	return words
}

// Link returns the path of the link that enables a unit.
func (f *Systemd) Link(name string) string {
	return filepath.Join(f.root, dropInDir, "multi-user.target.wants", name)
}

// Reload takes the present files for loaded.
func (f *Systemd) Reload(context.Context) error {
	if f.Err != nil {
		return f.Err
	}
	f.loaded = map[string]string{}
	for _, p := range places {
		entries, _ := os.ReadDir(filepath.Join(f.root, p))
		for _, e := range entries {
			f.loaded[e.Name()], _, _ = f.Text(e.Name())
		}
	}
	return nil
}

// Enable makes or removes the link.
func (f *Systemd) Enable(ctx context.Context, name string, on bool) error {
	_, fragment, _ := f.Text(name)
	switch {
	case f.Err != nil:
		return f.Err
	case !on:
		_ = os.Remove(f.Link(name))
		_ = os.Remove(filepath.Dir(f.Link(name)))
		return nil
	case fragment == "":
		return errors.New("no such unit " + name)
	}
	if err := os.MkdirAll(filepath.Dir(f.Link(name)), 0o755); err != nil {
		return err
	}
	if err := os.Symlink(fragment, f.Link(name)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// Do only notes whether the unit runs.
func (f *Systemd) Do(_ context.Context, j services.Job) error {
	job, name := j.Parts()
	f.Running[name], f.Waiting[name] = job != host.JobStop, false
	return f.Err
}

// ActiveServices names the units that run or wait.
func (f *Systemd) ActiveServices(context.Context) (names []string, _ error) {
	for _, units := range []map[string]bool{f.Running, f.Waiting} {
		for name, is := range units {
			if is {
				names = append(names, name)
			}
		}
	}
	return names, f.Err
}
