package config_test

import (
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/base/config"
)

type edited struct {
	Host  string `yaml:"host"`
	Agent struct {
		Reboot bool             `yaml:"reboot"`
		Period fitness.Duration `yaml:"period"`
		Limits struct {
			Quota int64 `yaml:"quota"`
		} `yaml:"limits"`
	} `yaml:"agent"`
	Address struct {
		IP     []string `yaml:"ip" config:"short"`
		Serves []int    `yaml:"serves"`
	} `yaml:"address"`
}

// An edit's value is "-" if it removes the key.
var edits = []struct{ why, file, key, value, want string }{
	{"a new section", "# mine\nhost: h1", "agent.reboot", "true", "# mine\nhost: h1\nagent:\n  reboot: true\n"},
	{"an empty file", "# nothing\n", "host", "true", "# nothing\nhost: \"true\"\n"},
	{"a new key keeps the indent", "agent:\n    period: 3s # fast\n\n# who\nhost: h1\n", "agent.limits.quota", "4GiB",
		"agent:\n    period: 3s # fast\n    limits:\n      quota: 4294967296\n\n# who\nhost: h1\n"},
	{"a new value", "agent:\n  # ask Anna\n  reboot: false   # not yet\n\n  period: 3s\n", "agent.reboot", "true", "agent:\n  # ask Anna\n  reboot: true # not yet\n\n  period: 3s\n"},
	{"a wrong value is corrected", "agent:\n  period: 3\n", "agent.period", "3s", "agent:\n  period: 3s\n"},
	{"an empty section", "agent: # later\nhost: h1\n", "agent.reboot", "true", "agent: # later\n  reboot: true\nhost: h1\n"},
	{"braces", "agent: {period: 3s} # short\nhost: h1\n", "agent.reboot", "true", "agent: {period: 3s, reboot: true} # short\nhost: h1\n"},
	{"a list of lines", "address:\n  ip:\n  - a # old\n  # spare\n  - b\n  serves: [1]\n", "address.ip", "c,d", "address:\n  # spare\n  ip: [c, d] # old\n  serves: [1]\n"},
	{"the short form", "address: a\n", "address.serves", "80", "address:\n  ip: [a]\n  serves: [80]\n"},
	{"an empty list", "host: h1\n", "address.ip", "", "host: h1\naddress:\n  ip: []\n"},
	{"text stays text", "host: h1\n", "host", "a: #b", "host: 'a: #b'\n"},
	{"a key goes", "agent:\n  reboot: true # Anna's\n  period: 3s\n", "agent.reboot", "-", "agent:\n  # Anna's\n  period: 3s\n"},
	{"a section goes", "address:\n  ip: [a]\n  serves: [1]\nhost: h1\n", "address", "-", "host: h1\n"},
	{"nothing to remove", "host: h1\n", "agent.reboot", "-", "host: h1\n"},
	{"one line in braces", "{host: h1}\n", "host", "h2", "error: change it with an editor"},
	{"a misspelt key", "host: h1\n", "agent.rebot", "true", `error: did you mean "agent.reboot"`},
	{"a wrong type", "host: h1\n", "agent.reboot", "maybe", "error: true or false"},
	{"older programs read no yes", "host: h1\n", "agent.reboot", "yes", "host: h1\nagent:\n  reboot: true\n"},
	{"a key without a value", "agent:\n  reboot:\n  period:\n", "agent.reboot", "true", "agent:\n  reboot: true\n  period:\n"},
	{"older programs read no Gi", "host: h1\n", "agent.limits.quota", "1Gi", "host: h1\nagent:\n  limits:\n    quota: 1073741824\n"},
	{"a wrong size", "host: h1\n", "agent.limits.quota", "4GB", "error: such as 512MiB"},
	{"two lines", "host: h1\n", "host", "a\nagent: {reboot: true}", "error: one line"},
}

func edit(file, key, value string) ([]byte, error) {
	if value == "-" {
		return config.Edit("f", []byte(file), &edited{}, key, nil)
	}
	return config.Edit("f", []byte(file), &edited{}, key, &value)
}

func TestEdit(t *testing.T) {
	for _, tt := range edits {
		got, err := edit(tt.file, tt.key, tt.value)
		if want, fails := strings.CutPrefix(tt.want, "error: "); fails && (err == nil || !strings.Contains(err.Error(), want)) || !fails && string(got) != want {
			t.Errorf("%s: %q, %v; want %q", tt.why, got, err, tt.want)
		}
	}
}

// A valid file stays valid, and a second edit changes nothing.
func FuzzEdit(f *testing.F) {
	for _, tt := range edits {
		f.Add(tt.file, tt.key, tt.value)
	}
	f.Fuzz(func(t *testing.T, file, key, value string) {
		got, err := edit(file, key, value)
		if err != nil || config.Decode("f", []byte(file), &edited{}) != nil {
			return
		}
		if err := config.Decode("f", got, &edited{}); err != nil {
			t.Errorf("%q: %v", got, err)
		}
		if again, err := edit(string(got), key, value); err == nil && string(again) != string(got) {
			t.Errorf("%q became %q", got, again)
		}
	})
}
