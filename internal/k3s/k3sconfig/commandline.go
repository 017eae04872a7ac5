package k3sconfig

import (
	"fmt"
	"path/filepath"
	"strings"

	"suffrage/internal/base/advice"
)

// CommandLineError is a flag on K3s's command line that would defeat an order to start, because it overrides all
// files.
type CommandLineError struct {
	Found string
	// Help tells the owner what to do.
	Help string
}

func (e *CommandLineError) Error() string { return "its command line has " + e.Found + ": " + e.Help }

// FindCommandLineErrors returns the flags of a command line with which K3s would not join as Suffrage tells it to. No drop-in
// can override a flag.
func FindCommandLineErrors(args []string, configDir, dataDir string) (out []*CommandLineError) {
	s := Settings{}
	s.Add(args)
	reload := fmt.Sprintf(", then run: %s", advice.Sudo("systemctl daemon-reload"))
	if !advice.InDocker() {
		reload += " (K3s need not restart)"
	}
	remove := "take it out of the unit or its variables" + reload
	if on, err := s.On("disable-etcd"); on || err != nil {
		out = append(out, &CommandLineError{"--disable-etcd, with which K3s keeps no vote", remove})
	}
	if _, err := s.On("cluster-init"); err != nil { // any legal value is harmless: the server to join counts more
		out = append(out, &CommandLineError{"--cluster-init=" + s.Last("cluster-init").Value, remove})
	}
	if len(s["server"]) > 0 && s.Last("server").Value == "" {
		out = append(out, &CommandLineError{"--server without an address, with which it would make a cluster of its own", remove})
	}
	for _, d := range []struct{ flag, want, setting string }{{"data-dir", dataDir, "k3s.data_dir"},
		{"config", strings.TrimSuffix(configDir, ".d"), "k3s.config_dir"}} {
		if got := s.Last(d.flag).Value; len(s[d.flag]) > 0 && d.want != "" && filepath.Clean(got) != filepath.Clean(d.want) {
			out = append(out, &CommandLineError{fmt.Sprintf("--%s %s, and by %s it is %s", d.flag, got, d.setting, d.want),
				"correct " + d.setting + ", or take it out of the unit" + reload})
		}
	}
	return out
}
