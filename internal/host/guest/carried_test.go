package guest

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
)

const (
	dropIns     = config + ".d/"
	carriedFile = dropIns + string(additions.Carried)
	auditCopy   = dropIns + "suffrage-carried/kube-apiserver-arg.audit-policy-file.0"
	clusterKey  = "/var/lib/rancher/k3s/server/tls/server-ca.key"
	clusterCA   = "/var/lib/rancher/k3s/server/tls/server-ca.crt"
	auditFile   = "/etc/rancher/k3s/audit.yaml"

	agentsFile  = "token: agent\n"
	serversFile = "token: first\ncluster-cidr: 10.1.0.0/16\nsecrets-encryption: true\ndisable: [traefik, servicelb]\n"
)

// newPromoted returns a former K3s agent that got the servers' settings with its vote.
func newPromoted(t *testing.T) *rig {
	r := newRig(t)
	r.put(config, agentsFile)
	r.put(auditCopy, "rules")
	r.put(clusterKey, "the cluster's key")
	r.put(clusterCA, "the CA")
	r.promote(
		additions.Addition{Flag: "cluster-cidr", Values: []string{"10.1.0.0/16"}},
		additions.Addition{Flag: "secrets-encryption", Values: []string{"true"}},
		additions.Addition{Flag: "disable", Values: []string{"servicelb,traefik"}},
		additions.Addition{Flag: "kube-apiserver-arg", Values: []string{"audit-policy-file=" + auditCopy}, Appends: true})
	return r
}

// describeStart returns the cluster-wide settings of K3s's next start, with the contents of the files that they name.
func (r *rig) describeStart() map[string]string {
	bundle, err := r.Server.Bundle(r.Paths.ConfigDir, r.Paths.DataDir)
	r.must(err)

	start := map[string]string{}
	for key, item := range bundle.Items {
		for _, v := range item.Values {
			start[key] += v.Text + string(v.File)
		}
	}

	s, token := r.start()
	start["token"], start["node-ip"], start["cluster-init"] = token, s.Last("node-ip").Value, s.Last("cluster-init").Value
	return start
}

func (r *rig) expectStart(when string, want map[string]string) {
	r.t.Helper()
	if got := r.describeStart(); !maps.Equal(got, want) {
		r.t.Errorf("%s, K3s gets\n%v, want\n%v", when, got, want)
	}
}

func TestCarriedSettingsOutlastAPlaybook(t *testing.T) {
	r := newPromoted(t)
	want := r.describeStart()

	for _, text := range []string{serversFile, agentsFile, serversFile, ""} {
		r.put(config, text)
		if problems := r.update(); problems != "" {
			t.Errorf("with %q it reports %s", text, problems)
		}
		r.expectStart("with "+text, want)
	}
}

func TestNewListKeepsTheServersCommandLine(t *testing.T) {
	r := newPromoted(t)
	r.put(config, agentsFile+"disable: [metrics-server]")
	r.update()

	if got := r.describeStart()["disable"]; got != "metrics-server,servicelb,traefik" {
		t.Errorf("K3s disables %s", got)
	}
}

func TestCarriedSettingsSurviveAnEmptiedFolder(t *testing.T) {
	for _, pattern := range []string{"/etc/rancher/k3s", dropIns + "*", dropIns + "*.yaml", auditCopy} {
		r := newPromoted(t)
		want := r.describeStart()
		r.put(config, serversFile) // it hides most carried settings
		r.update()

		files, err := filepath.Glob(r.path(pattern))
		r.must(err)
		for _, file := range slices.Concat(files, []string{r.path(config)}) {
			r.must(os.RemoveAll(file))
		}

		_, err = r.Update(t.Context(), Facts{IsStopped: true})
		r.must(err)
		r.expectStart("without "+pattern, want)

		if s, _ := r.start(); !strings.HasPrefix(s.Last("server").Value, "https://") {
			t.Errorf("without %s, K3s has no server to join", pattern)
		}
	}
}

func (r *rig) fetchSettings(context.Context) []k3scarry.Source { return r.others }

// newVoter returns what another server reports that has these flags, this config.yaml and this audit policy.
func newVoter(t *testing.T, flags, settings, audit string) k3scarry.Source {
	r := &rig{t: t}
	r.Server = k3sconfig.Unit{Root: t.TempDir()}
	r.Server.Program, r.Server.EnvironmentFiles = strings.Fields("k3s server "+flags), []string{}
	r.put(clusterKey, "the cluster's key")
	r.put(config, settings)
	r.put(auditFile, audit)

	bundle, err := r.Server.Bundle(config+".d", "/var/lib/rancher/k3s")
	r.must(err)
	return k3scarry.Source{Settings: bundle.Facts()}
}

func (r *rig) emptyFolder() { r.must(os.RemoveAll(r.path("/etc/rancher/k3s"))) }

func TestValueOfAllVotersBecomesTheCarriedOne(t *testing.T) {
	const flags = "--disable traefik --disable servicelb"
	const newer = "secrets-encryption: false\ndisable: [metrics-server]\nkube-apiserver-arg: [audit-policy-file=" + auditFile + "]\n"
	changed, unchanged := newVoter(t, flags, newer, "new rules"), newVoter(t, flags, serversFile, "rules")
	etcdOnly := newVoter(t, "", "", "")
	etcdOnly.MayLack = true

	for _, tt := range []struct {
		why     string
		others  []k3scarry.Source
		follows bool
	}{
		{"all have it", []k3scarry.Source{changed, changed}, true},
		{"an etcd-only server needs none of it", []k3scarry.Source{etcdOnly, changed}, true},
		{"one lacks it", []k3scarry.Source{changed, unchanged}, false},
		{"only an etcd-only server answers", []k3scarry.Source{etcdOnly}, false},
		{"none answers", nil, false},
	} {
		r := newPromoted(t)
		want := r.describeStart()
		if tt.follows {
			delete(want, "secrets-encryption")
			want["disable"] = "metrics-server,servicelb,traefik"
			want["kube-apiserver-arg=audit-policy-file"] = "audit-policy-file=new rules"
		}

		r.others = tt.others
		r.put(config, newer)
		r.put(auditFile, "new rules")
		r.update()

		r.emptyFolder()
		r.update()
		r.expectStart("if "+tt.why, want)
	}
}

// status advises to delete the lines.
func TestDroppedSettingStaysAway(t *testing.T) {
	r := newPromoted(t)
	want := r.describeStart()
	delete(want, "secrets-encryption")

	text, err := os.ReadFile(r.path(carriedFile))
	r.must(err)
	r.put(carriedFile, strings.Replace(string(text), "secrets-encryption: true\n", "", 1))
	r.update()
	r.expectStart("after the edit", want)

	r.emptyFolder()
	r.update()
	r.expectStart("with an emptied folder", want)
}

func TestUpgradeAdoptsCarriedSettings(t *testing.T) {
	const file = "cluster-cidr: 10.1.0.0/16\ndisable: servicelb,traefik\netcd-arg: [c=own, a=carried]\nsecrets-encryption: true\n"
	const own = "token: first\netcd-arg: [a=own, b=own, c=own]\n"

	r := newRig(t)
	r.put(config, own)
	r.put(carriedFile, file)
	want := r.describeStart()

	for _, text := range []string{own, serversFile, own} {
		r.put(config, text)
		r.update()
		if text == own {
			r.expectStart("with its own file", want)
		}
	}
}

func TestReleaseLeavesOnlyWhatK3sGets(t *testing.T) {
	for _, isEmptied := range []bool{false, true} {
		r := newPromoted(t)
		r.put(config, agentsFile+"cluster-cidr: 10.2.0.0/16")
		r.update()
		want := r.describeStart()
		if isEmptied {
			r.emptyFolder()
			r.put(config, agentsFile+"cluster-cidr: 10.2.0.0/16")
		}

		r.must(r.Release(t.Context(), Leave{IsServer: true, KeepsServer: true}))
		r.expectStart("after a leave", want)
		if r.exists(r.Paths.DataDir, additions.SpareCopy) || r.exists(dropIns, additions.CarriedRecordFile) {
			t.Error("hidden settings are left")
		}
	}
}

// The playbook writes the agent's file again after the leave.
func TestReleaseKeepsHiddenSettings(t *testing.T) {
	r := newPromoted(t)
	want := r.describeStart()
	r.put(auditFile, "rules")
	r.put(config, serversFile+"kube-apiserver-arg: [audit-policy-file="+auditFile+"]\n")
	r.update()
	r.must(r.Release(t.Context(), Leave{IsServer: true, KeepsServer: true}))

	r.put(config, "token: first\n")
	r.expectStart("with the agent's file", want)
	if r.exists(dropIns, additions.HiddenFile) {
		t.Error("equal settings count as different")
	}
}

func TestReleaseSavesSettingsThatDiffer(t *testing.T) {
	r := newPromoted(t)
	r.put(config, agentsFile+"cluster-cidr: 10.2.0.0/16\nkube-apiserver-arg: [audit-policy-file=/other]\n")
	r.update()
	released, err := r.PlanRelease(t.Context(), Leave{IsServer: true})
	r.must(err)
	shown, hidden := released.Carried, released.Hidden
	if !slices.Contains(shown, "secrets-encryption") || !slices.Equal(hidden, []string{"cluster-cidr", "kube-apiserver-arg"}) {
		t.Errorf("it names %q as shown, and %q as hidden", shown, hidden)
	}

	for range 2 { // an interrupted leave runs again
		r.must(r.Release(t.Context(), Leave{IsServer: true, KeepsServer: true}))
	}
	text, readErr := os.ReadFile(r.path(dropIns, additions.HiddenFile))
	info, err := os.Stat(r.path(dropIns, additions.HiddenFile))
	r.must(errors.Join(readErr, err))
	saved := "\ncluster-cidr: 10.1.0.0/16\nkube-apiserver-arg+:\n    - audit-policy-file=" + auditCopy + "\n"
	if !strings.HasSuffix(string(text), "config.yaml."+saved) || info.Mode() != 0o600 || !r.exists(auditCopy) {
		t.Errorf("with the mode %v it has saved:\n%s", info.Mode(), text)
	}
}

func TestSpareCopyEndsWithTheVoteAndTheCluster(t *testing.T) {
	for why, end := range map[string]func(r *rig){
		"the host loses its vote": func(r *rig) {
			r.must((k3sconfig.Home{Config: r.path(r.Paths.ConfigDir), DataDir: r.path(r.Paths.DataDir)}).RemoveCarried())
		},
		"an older release has made it an agent": func(r *rig) { r.wipe(); r.put(r.Data+"/fence.json", "{}") },
		"it leaves as an agent":                 func(r *rig) { r.must(r.Release(t.Context(), Leave{})) },
		"the owner builds another cluster":      func(r *rig) { r.put(clusterCA, "another CA") },
	} {
		r := newPromoted(t)
		info, err := os.Stat(r.path(r.Paths.DataDir, additions.SpareCopy))
		if err != nil || info.Mode() != 0o600 {
			t.Fatalf("the copy is %v: %v", info, err)
		}

		end(r)
		r.emptyFolder()
		_, err = r.Update(t.Context(), Facts{})
		if err != nil || r.exists(carriedFile) || r.exists(r.Paths.DataDir, additions.SpareCopy) {
			t.Errorf("after %s, carried settings are left: %v", why, err)
		}
	}
}

func TestAgentReportsFilesThatItCannotRestore(t *testing.T) {
	r := newPromoted(t)
	r.emptyFolder()
	r.put(r.Paths.ConfigDir, "no folder")

	problems, err := r.Update(t.Context(), Facts{})
	if err == nil || len(problems) != 1 || !strings.Contains(problems[0].Next, "suffrage standby prepare") {
		t.Errorf("it reports %v, %v", problems, err)
	}
}

// ownersFiles is all that the owner has set on the host.
type ownersFiles struct{ config, early, late, flags string }

func (r *rig) write(o ownersFiles) {
	r.put(config, o.config)
	r.put(dropIns+"50.yaml", o.early)
	r.put(dropIns+"zz.yaml", o.late)
	r.put(auditFile, "rules")
	r.Server.Program = strings.Fields("k3s server " + o.flags)
}

// drawEdit changes one of the owner's files, or the command line.
func drawEdit(t *rapid.T, o ownersFiles) ownersFiles {
	var text, flags string
	for _, choices := range [][]string{
		{"token: agent", "token: first", "token: mistyped"},
		{"cluster-cidr: 10.1.0.0/16", "cluster-cidr: 10.2.0.0/16"},
		{"secrets-encryption: true", "secrets-encryption: false"},
		{"disable: [traefik, servicelb]", "disable: [metrics-server]", "disable+: [coredns]", "disable+: traefik"},
		{"kube-apiserver-arg: [audit-policy-file=" + auditFile + "]", "kube-apiserver-arg+: [v=2]"},
		{"etcd-arg: [a=own, c=own]", "etcd-arg: [a=carried, b=carried]", "etcd-arg+: [b=new]"},
		{"flannel-backend: host-gw", "flannel-backend: none"},
	} {
		line := rapid.SampledFrom(append([]string{""}, choices...)).Draw(t, "line")
		text += line + "\n"
		if rapid.IntRange(0, 3).Draw(t, "as a flag") == 0 && line != "" && !strings.ContainsAny(line, "[+") {
			flags += " --" + strings.Replace(line, ": ", "=", 1)
		}
	}

	switch rapid.SampledFrom([]string{"config", "config", "early", "late", "flags"}).Draw(t, "place") {
	case "config":
		o.config = text
	case "early":
		o.early = text
	case "late":
		o.late = text
	case "flags":
		o.flags = flags
	}
	return o
}

// The owner edits the host's settings, takes edits back in reverse order, and may empty the folder at any time. The other
// voters keep the settings that were carried.
func TestTakingAnEditBackRestoresTheStart(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}

	voter := newVoter(t, "--disable traefik --disable servicelb", "cluster-cidr: 10.1.0.0/16\nsecrets-encryption: true\n"+
		"etcd-arg: [a=carried, b=carried]\nkube-apiserver-arg: [audit-policy-file="+auditFile+"]", "rules")

	rapid.Check(t, func(rt *rapid.T) {
		r := newRig(t)
		r.others = []k3scarry.Source{voter, voter}
		r.put(clusterKey, "the cluster's key")
		r.put(auditCopy, "rules")

		edits := []ownersFiles{{config: agentsFile + "flannel-backend: host-gw\netcd-arg: [a=own, c=own]"}}
		r.write(edits[0])
		r.promote(
			additions.Addition{Flag: "cluster-cidr", Values: []string{"10.1.0.0/16"}},
			additions.Addition{Flag: "secrets-encryption", Values: []string{"true"}},
			additions.Addition{Flag: "disable", Values: []string{"servicelb,traefik"}},
			additions.Addition{Flag: "flannel-backend"},
			additions.Addition{Flag: "etcd-arg", Values: []string{"a=carried", "b=carried"}},
			additions.Addition{Flag: "kube-apiserver-arg", Values: []string{"audit-policy-file=" + auditCopy}, Appends: true})
		starts := []map[string]string{r.describeStart()}

		for step, left := 0, rapid.IntRange(1, 5).Draw(rt, "edits"); left > 0 || len(edits) > 1; step++ {
			if rapid.IntRange(0, 4).Draw(rt, "empties the folder") == 0 {
				r.emptyFolder()
			}

			takesBack := left == 0 || len(edits) > 1 && rapid.Bool().Draw(rt, "takes it back")
			if takesBack {
				edits, starts = edits[:len(edits)-1], starts[:len(starts)-1]
			} else {
				edits, left = append(edits, drawEdit(rt, edits[len(edits)-1])), left-1
			}

			r.write(edits[len(edits)-1])
			r.update()
			got := r.describeStart()
			if !takesBack {
				starts = append(starts, got)
			}

			want := starts[len(starts)-1]
			if !maps.Equal(got, want) || got["token"] != "first" {
				rt.Fatalf("after step %d, K3s gets\n%v, want\n%v", step, got, want)
			}
		}
	})
}
