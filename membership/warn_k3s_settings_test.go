package membership

import (
	"fmt"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/k3s/k3scarry"
)

// Each word is the value of the key x on one voter. "-" is none, "*" marks a carried one, and "~" an etcd-only server.
func TestDifferingVotersAreNamed(t *testing.T) {
	for values, want := range map[string]string{
		"a a *a":  "",
		"a a ~-":  "",
		"a a -":   "h3 settings-differ x (missing, but set on h1)",
		"- - a":   "h1 settings-differ x (missing, but set on h3); h2 settings-differ x (missing, but set on h3)",
		"b a a":   "h1 settings-differ x (another value on h2)",
		"a *a -":  "h3 settings-differ x (missing, but set on h1)",
		"- - *a":  "h3 carried-differs x (not set on h1)",
		"b b *a":  "h3 carried-differs x (another value on h1)",
		"b - *a":  "h2 settings-differ x (missing, but set on h1); h3 carried-differs x (another value on h1)",
		"*a *a -": "h1 carried-differs x (not set on h3); h2 carried-differs x (not set on h3)",
	} {
		var voters []k3scarry.Source
		for i, word := range strings.Fields(values) {
			v := k3scarry.Source{Host: fmt.Sprint("h", i+1), Settings: &fitness.K3sCarry{}, MayLack: word[0] == '~'}
			if value := word[len(word)-1:]; value != "-" {
				v.Settings.Digests = map[string]string{"x": "kind:" + value}
			}
			if word[0] == '*' {
				v.Settings.Carried = []string{"x"}
			}
			voters = append(voters, v)
		}

		var got []string
		for _, v := range voters {
			for _, p := range findSettingsProblems(&Host{Name: v.Host}, voters) {
				_, keys, _ := strings.Cut(p.Text, ": ")
				got = append(got, p.Host+" "+p.Code+" "+keys)
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s gives %q, want %q", values, got, want)
		}
	}
}

func TestSettingsThatOnlyRunAreNamed(t *testing.T) {
	h := &Host{Name: "h1", Node: &Node{K3sSettings: "cluster-cidr:a disable:b etcd-arg=x:set"}}
	h.Facts.K3sSettings = map[string]string{"disable": "c", "etcd-arg=x": k3scarry.AnyValue, "cluster-domain": "d"}

	problems := findSettingsProblems(h, []k3scarry.Source{{Host: "h1", Settings: &fitness.K3sCarry{}}})
	if len(problems) != 1 || problems[0].Code != settingsPending || !strings.HasSuffix(problems[0].Text, ": cluster-cidr, disable") {
		t.Errorf("got %+v", problems)
	}
}
