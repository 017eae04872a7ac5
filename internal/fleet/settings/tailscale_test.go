package settings

import "testing"

func TestTailscaleSection(t *testing.T) {
	for listen, valid := range map[string]bool{
		"": true, "100.64.0.1:7403": true, "[fd7a:115c:a1e0::1]:7403": true,
		"100.64.0.1": false, "100.64.0.1:0": false, "0.0.0.0:7403": false, "127.0.0.1:7403": false, "192.168.1.2:7403": false,
	} {
		if err := (Tailscale{Listen: listen}).Validate(); (err == nil) != valid {
			t.Errorf("listen %q: %v", listen, err)
		}
	}
	for name, valid := range map[string]bool{"anna@example.com": true, "tag:ci": true, "": false, "*": false, "group:ops": false, "anna,ben": false} {
		if err := (Tailscale{Operators: []string{name}}).Validate(); (err == nil) != valid {
			t.Errorf("operator %q: %v", name, err)
		}
	}
}
