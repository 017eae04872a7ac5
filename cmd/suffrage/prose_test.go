package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// notAdvice are the beginnings of strings that name a command, and are no next step.
var notAdvice = []string{
	"# ",                                            // a comment in a file
	"  suffrage rollout restart --to",               // an example in a help text
	"suffrage client endpoint", "suffrage notify 1", // labels of keys and certificates
	"suffrage member", "suffrage top: ", // names of processes
	"by suffrage standby prepare at ", "Collected by ", "standby: read the manifest ", "standby: another suffrage standby ", // who did it
	"sudo suffrage config set --local agent.reboot true", // the exported constant rollout.AllowReboots
}

// describing matches the fields and functions whose texts describe a command or a metric. These are the same on all hosts.
var describing = regexp.MustCompile(`(^|\.)(Use|Short|Long|Example|[nN]ewDesc|gauge|opts|CounterOpts|GaugeOpts|MustCompile)$|Flags\(\)\.|VarP?$`)

func TestCommandsStayOutOfProse(t *testing.T) {
	var names []string
	for _, c := range newRoot().Commands() {
		names = append(names, c.Name())
	}
	command := regexp.MustCompile(`(^|[^\w/-]|%s)(suffrage (` + strings.Join(names, "|") + `)\b|sudo ($|%|-u|suffrage|k3s|rm|mv|cp|mkdir|tee|install)|` +
		`docker compose (up|logs|exec)|k3s certificate|` +
		`(systemctl|journalctl|etcdctl|timedatectl|useradd|apt-get) [a-z-]|ch(mod|own) \S|kubectl (-|get|describe|apply|create|delete|label|taint|annotate|drain|uncordon))`)
	inspectProduct(t, func(at token.Position, node ast.Node) bool {
		if name := nameOfUse(node); name == "advice.Run" || name == "advice.Sudo" || describing.MatchString(name) || isHelpText(at, node) {
			return false
		}
		text := unquoteLiteral(node)
		if command.MatchString(text) && !slices.ContainsFunc(notAdvice, func(start string) bool { return strings.HasPrefix(text, start) }) {
			t.Errorf("%s: %q spells out a command: pass it as advice.Run or advice.Sudo", at, text)
		}
		return true
	})
}

// "h3's agent" is always Suffrage's. So the other one is "the K3s agent". Comments in stored files keep their words.
func TestMessagesTellTheAgentsApart(t *testing.T) {
	inspectProduct(t, func(at token.Position, node ast.Node) bool {
		text := unquoteLiteral(node)
		isStored := strings.HasPrefix(text, "# ") || strings.HasPrefix(at.Filename, "internal/base/datafence/")
		if strings.Contains(text, "K3s's agent") && !isStored {
			t.Errorf("%s: %q: write \"the K3s agent\"", at, text)
		}
		return true
	})
}

// nameOfUse returns the function that a node calls, the type that it makes, or the field that it sets.
func nameOfUse(node ast.Node) string {
	switch n := node.(type) {
	case *ast.KeyValueExpr:
		return types.ExprString(n.Key)
	case *ast.AssignStmt:
		return types.ExprString(n.Lhs[0])
	case *ast.CompositeLit:
		if n.Type != nil {
			return types.ExprString(n.Type)
		}
	}
	name, _ := splitCall(node)
	return name
}

// isHelpText reports whether a node is a raw string of this package. Only help texts are written so.
func isHelpText(at token.Position, node ast.Node) bool {
	l, is := node.(*ast.BasicLit)
	return is && l.Value[0] == '`' && strings.HasPrefix(at.Filename, "cmd/")
}

// textReaders are the files that may search for words, with whose words those are.
var textReaders = []string{
	// ours, in stored or released formats that cannot get a field
	"membership/model_stored_text.go", "membership/reason/undo.go", "fitness/reading.go", "fitness/report.go",
	"internal/daemon/page/once.go",       // the history
	"internal/service/notify/message.go", // the ledgers of older hosts
	"membership/control/drain.go",        // the lines of the exported Workloads.Drain
	// markers in the keys and files that we store
	"internal/datastore/database/lock.go", "internal/datastore/database/unattended.go", "internal/host/leaving/k3s_handover.go",
	"internal/host/standby/k3s_twin.go", "internal/owner/hostcheck/conditions.go", "membership/host/conditions.go",
	"internal/host/standby/k3s_twin_follow.go",
	// ours, only to typeset help texts and to break lines
	"cmd/suffrage/main.go", "cmd/suffrage/man.go", "cmd/suffrage/plugin.go", "internal/base/text/wrap.go",
	"probes/guest.go", // the kernel's, and the firmware's
	// PEM
	"cmd/suffrage/identity_certificate.go", "internal/base/identity/certificate.go", "internal/base/identity/key.go",
	"internal/base/identity/request.go",
	// errors of Go's libraries that have no type
	"internal/base/config/decode.go", "internal/base/identity/tls.go", "internal/base/ready/ready.go",
	"internal/base/strict/json.go", "internal/service/admission/etcdprobe.go", "internal/service/agent/client.go",
	"internal/service/agent/logthrottle.go", "internal/service/agent/serve.go", "internal/service/backup/s3_error.go",
	"internal/service/endpoint/offer.go",
	// etcd's, and errors that gRPC has turned into text
	"internal/datastore/member/log.go", "internal/datastore/member/peers.go", "internal/datastore/member/run.go",
	"internal/show/support/filter.go", "membership/etcd/explain.go",
	// K3s's
	"internal/host/standby/k3s_marker.go", // placeholders in the scripts of K3s's units
	"internal/base/ready/kubelet.go", "internal/host/standby/k3s_version.go", "internal/k3s/k3sconfig/ask.go",
	"internal/k3s/k3sconfig/log.go",
	// those of the kernel, Prometheus and chat services
	"internal/daemon/metrics.go", "internal/service/notify/receipt.go",
	"internal/service/agent/resident.go", "probes/etcdmetrics.go",
	// the journal
	"internal/host/journal/journal.go", "internal/rules/incident/apiserver.go", "internal/rules/incident/formats.go",
	"internal/rules/incident/kernel.go", "internal/rules/incident/lines.go",
	// how crypto/tls marks the alert of a peer
	"internal/show/observe/peers.go",
}

var (
	searches = regexp.MustCompile(`^((strings|bytes)\.(Contains|Has|Cut|Index|LastIndex|Split|TrimPrefix|TrimSuffix|Replace|NewReplacer)|regexp\.MustCompile)\w*$`)
	// A word beside a space is prose. Keys, paths and separators have none.
	prose = regexp.MustCompile(`[A-Za-z]{2}[:,;]? | [A-Za-z]{2}`)
)

func TestNoLogicReadsOurProse(t *testing.T) {
	constants := map[string]string{} // by folder and name
	nameIn := func(at token.Position, name string) string {
		return at.Filename[:strings.LastIndex(at.Filename, "/")+1] + name
	}
	inspectProduct(t, func(at token.Position, node ast.Node) bool {
		if spec, is := node.(*ast.ValueSpec); is && len(spec.Values) > 0 {
			constants[nameIn(at, spec.Names[0].Name)] = unquoteLiteral(spec.Values[0])
		}
		return true
	})
	reads := map[string]bool{}
	inspectProduct(t, func(at token.Position, node ast.Node) bool {
		for _, sought := range soughtBy(node) {
			for part := range ast.Preorder(sought) {
				text := unquoteLiteral(part)
				if name, is := part.(*ast.Ident); is {
					text = constants[nameIn(at, name.Name)]
				}
				if !prose.MatchString(text) {
					continue
				}
				if reads[at.Filename] = true; !slices.Contains(textReaders, at.Filename) {
					t.Errorf("%s searches for %q: use a code or a field, or list the file in textReaders if the words are not ours", at, text)
				}
			}
		}
		return true
	})
	for _, file := range textReaders {
		if !reads[file] {
			t.Errorf("%s searches for no words: take it out of textReaders", file)
		}
	}
}

// soughtBy returns what a call searches for, or what a comparison compares.
func soughtBy(node ast.Node) []ast.Expr {
	if b, is := node.(*ast.BinaryExpr); is && (b.Op == token.EQL || b.Op == token.NEQ) {
		if unquoteLiteral(b.Y) != "" {
			return []ast.Expr{b.Y}
		}
	}
	switch name, args := splitCall(node); {
	case !searches.MatchString(name):
		return nil
	case name == "regexp.MustCompile" || name == "strings.NewReplacer":
		return args
	default:
		return args[1:2]
	}
}
