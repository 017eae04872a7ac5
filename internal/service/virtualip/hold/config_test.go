package hold

import (
	"fmt"
	"strings"
	"testing"

	"suffrage/internal/base/config"
)

type settings struct {
	Address Config `yaml:"address"`
}

func (s settings) Validate() error { return config.Under("address", s.Address.Validate()) }

func TestConfig(t *testing.T) {
	for text, want := range map[string]string{
		"address: 192.168.50.10/24":                            "[192.168.50.10/24]",
		"address: [192.168.50.10/24, 'fd00::10/64']":           "[192.168.50.10/24 fd00::10/64]",
		"address:\n  ip: [192.168.50.10/24]\n  serves: [6443]": "[192.168.50.10/24]",
		"address: {ip: [192.168.50.10/32], interface: eth0}":   "[192.168.50.10/32]",
		"address:":                                               "[]",
		"address: 192.168.50.10":                                 `f.yaml:1: address.ip[0]: found "192.168.50.10"; allowed: an IP address with the prefix of its network, such as 192.168.50.10/24 or fd00::10/64`,
		"address: 192.168.50.10/32":                              `f.yaml:1: address.ip[0]: found "192.168.50.10/32"; allowed: an IP`,
		"address: 192.168.50.0/24":                               "allowed: the address of one host in that network",
		"address: 127.0.0.5/8":                                   "allowed: the address of one host in that network",
		"address: [10.0.0.9/24, 10.0.0.9/8]":                     "allowed: each address once",
		"address:\n  serves: [6443]":                             "f.yaml:1: address.ip: found nothing",
		"address:\n  ip: [10.0.0.9/24]\n  serves: [6443, 70000]": "f.yaml:3: address.serves[1]: found 70000; allowed: a TCP port",
		"address:\n  ip: [10.0.0.9/24]\n  server: [6443]":        `did you mean "serves"?`,
	} {
		s := settings{DefaultConfig()}
		got := ""
		if err := config.Decode("f.yaml", []byte(text), &s); err != nil {
			got = err.Error()
		} else {
			got = fmt.Sprint(s.Address.Addresses())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", text, got, want)
		}
	}
}
