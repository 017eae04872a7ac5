package codetest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// singleWay is a job that the product does in one way. A second way would sooner or later lack a rule of the first.
type singleWay struct {
	job string
	// instead is what new code should use.
	instead string
	// patterns match the start of an expression or a statement that does the job by itself. Each has an example.
	patterns map[string]string
	// within limits the rule to some folders.
	within []string
	// allowed has the files that may match, each with its reason.
	allowed map[string]string
}

var singleWays = []singleWay{
	{
		job:     "decides by whether a sentence is empty",
		instead: "a predicate, or a value of package reason",
		within:  []string{"membership"},
		patterns: map[string]string{
			`([\w.]+\.)?((describe|[wW]hy|reason)\w*|\w+(Clause|Warning|Advice))\(.*\) [!=]= ""$`: `_ = a.describePauses(h) != ""`,
		},
	},
	{
		job:     "makes a warning without a code",
		instead: "a code, as the first field or argument",
		patterns: map[string]string{
			`(\w*Caution|[\w.]+\.Warn)\("",`:          `wholeCaution("", text)`,
			`(membership\.)?Caution\{\s*([^C}\s]|\})`: `_ = Caution{Summary: s}`,
		},
		allowed: map[string]string{"internal/show/view/answer.go": "it only words an item, and keeps no warning"},
	},
	{
		job:      "makes an HTTP server",
		instead:  "serve.NewServer",
		patterns: map[string]string{`http\.Server\{|new\(http\.Server\)`: `_ = &http.Server{}`, `http\.(ListenAnd)?Serve(TLS)?\(`: `http.Serve(l, h)`},
		allowed:  map[string]string{"internal/base/serve/server.go": "the one way"},
	},
	{
		job:     "makes an HTTP client",
		instead: "httpclient.New or NewTransport",
		patterns: map[string]string{
			`http\.(Client|Transport)\{|new\(http\.(Client|Transport)\)`: `_ = new(http.Client)`,
			`http\.(Get|Head|Post|PostForm)\(`:                           `http.Get(url)`,
			`\w+\.(DefaultClient|DefaultTransport|HTTPClientFor)$`:       `http.DefaultClient.Do(req)`,
		},
		allowed: map[string]string{
			"internal/base/httpclient/httpclient.go":  "the one way",
			"internal/base/apiserver/client.go":       "client-go makes its client from a kubeconfig",
			"internal/service/backup/s3_transport.go": "minio's transport has the settings that S3 needs",
			"internal/service/notify/request.go":      "services on the internet get Go's default transport, and may redirect",
			"internal/service/notify/recorder.go":     "shoutrrr gets a client that only records its requests",
		},
	},
	{
		job:      "finds this host's etcd",
		instead:  "localetcd.Endpoint, because K3s may listen at ::1",
		patterns: map[string]string{`\[\]string\{"https://127\.0\.0\.1:2379"`: `_ = []string{"https://127.0.0.1:2379"}`},
	},
	{
		job:      "asks the kernel about a connection",
		instead:  "tcpinfo.Read",
		patterns: map[string]string{`\w+\.GetsockoptTCPInfo$`: `unix.GetsockoptTCPInfo(fd, level, option)`},
		allowed:  map[string]string{"internal/base/tcpinfo/tcpinfo.go": "the one way"},
	},
	{
		job:      "copies a stopped datastore",
		instead:  "offline.Take or Rescue, which keep the writes that are only in etcd's log",
		patterns: map[string]string{`(os\.CopyFS|snapshots\.Copy)$`: `os.CopyFS(to, from)`},
		allowed: map[string]string{
			"internal/datastore/offline/rescue.go":    "the one way",
			"internal/datastore/offline/snapshot.go":  "saves a temporary copy that has the whole log already",
			"internal/owner/recovery/restore_plan.go": "a preview while etcd may still run, which Rescue replaces",
		},
	},
	{
		job:     "runs, records or locks the steps of a root command",
		instead: "procedure.Procedure",
		patterns: map[string]string{
			`\w*[sS]tep(s\[\w+\])?\.([dD]o|[rR]un)\(`:     `step.do(ctx)`,
			`\[\]func\(context\.Context\)`:                `_ = []func(context.Context) error{stop, start}`,
			`[\w.]+\("%d/%d `:                             `progress.Printf("%d/%d %s", i, n, title)`,
			`[\w.]+\.Done = append\(|machine\.WriteJSON$`: `state.Done = append(state.Done, name)`,
			`\w+\.((Fcntl)?Flock|LockDirectory)$`:         `unix.Flock(fd, unix.LOCK_EX)`,
			`durable\.(Try)?Lock(File)?$`:                 `durable.TryLock(dir)`,
		},
		within: []string{"internal/base/procedure", "internal/owner", "internal/host/standby", "internal/host/leaving",
			"internal/host/manifest", "internal/datastore"},
		allowed: map[string]string{
			"internal/base/procedure/procedure.go": "the one way",
			"internal/datastore/move/run.go":       "cancels a step of the runner when another host undoes the move",
			"internal/datastore/move/steps.go":     "wraps a move's steps for the runner",
			"internal/base/procedure/journal.go":   "its journal",
			"internal/base/procedure/lock.go":      "its lock",
			"internal/owner/mover/move.go":         "the state and the decision that all hosts of a move share, also with older versions",
			"internal/owner/mover/steps.go":        "stores what a move has found on the host",
			"internal/owner/recovery/restore.go":   "locks the copy of the backup, which a dry run makes too",
			"internal/owner/backupfile/bundle.go":  "locks the writing of a bundle",
			"internal/owner/machine/files.go":      "implements LockDirectory",
			"internal/owner/hostconfig/local.go":   "locks one edit of the settings",
			"internal/owner/hostconfig/secrets.go": "locks one edit of a secret",
			"internal/host/manifest/manifest.go":   "locks the record of what leave has to restore",
		},
	},
	{
		job:      "replays etcd's log",
		instead:  "snapshots.Unpack",
		patterns: map[string]string{`(wal\.(Open|OpenForRead|Repair)|apply\.NewUberApplier)$`: `wal.Open(log, dir, start)`},
		allowed: map[string]string{
			"snapshots/replay.go":               "the one way",
			"internal/datastore/offline/log.go": "reads only the position of the last entry",
		},
	},
	{
		job:      "renames data",
		instead:  "durable.MoveAside for old data, or durable.WriteFile for a new file",
		patterns: map[string]string{`\w+\.Rename(at2?)?$`: `os.Rename(dir, dir+".old")`},
		allowed: map[string]string{
			"internal/base/durable/durable.go":          "the rename of MoveAside",
			"internal/base/datafence/datafence.go":      "exchanges a datastore and its fence in one step",
			"internal/base/durable/write.go":            "names a finished file",
			"internal/service/admission/replace.go":     "puts the CA's next key in place",
			"internal/service/backup/store.go":          "names a received backup",
			"internal/owner/backupfile/bundle.go":       "names a finished bundle",
			"internal/owner/backupfile/open.go":         "names a temporary snapshot",
			"internal/owner/localk3s/endpoint_trust.go": "replaces a link or a key",
			"internal/datastore/move/wire.go":           "names a received file",
			"internal/owner/mover/steps.go":             "names a received snapshot",
			"internal/datastore/offline/snapshot.go":    "names a finished snapshot",
			"internal/owner/recovery/restore_plan.go":   "names a finished snapshot",
			"internal/host/standby/renewable.go":        "replaces a link",
			"membership/host/cluster.go":                "puts a new datastore in place",
			"snapshots/directory.go":                    "names a snapshot",
			"snapshots/search.go":                       "names an unpacked file",
		},
	},
	{
		job:      "leaves it to the umask who can read a folder or a file",
		instead:  "durable.MkdirPublic or durable.WriteFile",
		patterns: map[string]string{`os\.(Mkdir|MkdirAll|WriteFile|OpenFile)\(.*, 0o\d\d[1-7]\)$`: `os.MkdirAll(dir, 0o755)`},
		within:   []string{"cmd", "internal", "membership", "snapshots"},
		allowed: map[string]string{
			"cmd/suffrage/man.go":              "writes the caller's own files",
			"internal/demo/files.go":           "all its hosts run as one user",
			"internal/host/compose/archive.go": "only root in the container reads the copy",
			"internal/host/container/k3s.go":   "writes control groups",
		},
	},
	{
		job:     "talks to systemd",
		instead: "services.Local",
		patterns: map[string]string{
			`exec\.\w+\(.*"(systemctl|systemd-run|busctl)"`:              `exec.Command("systemctl", "start", unit)`,
			`(go)?dbus\.(New\w*Conn\w*|Connect\w*|Dial|SystemBus\w*)$`:   `dbus.NewSystemConnectionContext(ctx)`,
			`host\.Systemd\{.*\}\.(Do|Launch|Start|Stop|Enable|Reload)$`: `host.Systemd{Name: unit}.Do(ctx, job)`,
		},
		allowed: map[string]string{
			"internal/host/services/manager.go":  "the one way",
			"membership/host/bus.go":             "its connection",
			"internal/host/power/power.go":       "watches logind, and controls no unit",
			"internal/host/restarts/starting.go": "reads how long a start has taken, and controls no unit",
			"internal/host/pressure/scope.go":    "reads where a unit has its limits, and controls no unit",
		},
	},
	{
		job:     "supervises a process",
		instead: "supervisor.Service or Spawn",
		patterns: map[string]string{
			`syscall\.SysProcAttr\{.*Setpgid`:                         `_ = &syscall.SysProcAttr{Setpgid: true}`,
			`(syscall|unix)\.Kill\(|[\w.]+\.Process\.(Signal|Kill)\(`: `cmd.Process.Kill()`,
		},
		allowed: map[string]string{
			"internal/host/supervisor/child.go":      "the one way",
			"internal/datastore/offline/sqlite.go":   "runs a program once, and waits for it",
			"internal/owner/recovery/restore_k3s.go": "runs K3s once, and waits for it",
			"snapshots/drill.go":                     "runs a temporary etcd once",
		},
	},
	{
		job:      "stops a server without the guards or a fence",
		instead:  "stop.Guarded",
		patterns: map[string]string{`\w+\.Confirmed\(\)$`: `_ = stop.Confirmed()`},
		allowed: map[string]string{
			"internal/owner/authority/reset.go": "a CA reset, if no voter can be spared",
			"internal/owner/readdress/stop.go":  "it does not serve, or the owner confirms that",
			"internal/owner/recovery/host.go":   "a restore or a rejoin, which replaces this host's fleet",
			"internal/owner/mover/steps.go":     "adopt and release, which stop all voters together",

			"internal/owner/recovery/restore_k3s_client.go": "a restore, and that K3s runs no etcd",

			"internal/host/leaving/hold.go":       "an old datastore that the owner sets aside, or suspects",
			"internal/host/standby/k3s_marker.go": "a unit that has no process",
			"internal/host/leaving/remove.go":     "uninstalling a host that has no vote, or the last host",
			"cmd/suffrage/container.go":           "the owner's systemctl in a container",
			"internal/daemon/replaced.go":         "a cluster that has just started, although the owner's restore has replaced it",
		},
	},
	{
		job:     "chooses among the guards for stopping a voter",
		instead: "membership.CanGoDown",
		patterns: map[string]string{
			`.*\.checkGuard\w+\(.*\bstopping\)$`:                                      `a.checkGuards(c, stopping)`,
			`([\w.]+, )*m\.Refusals = [\w.(), ]+$|[\w.]*Maintainer\{(?s:.*)Refusals:`: `m.Refusals = none`,
		},
		allowed: map[string]string{
			"membership/guard_maintenance.go": "the one way",
			"membership/operation_regrade.go": "takes all of them",
			"membership/control/rollout.go":   "CanGoDown, with exceptions only for a defragmentation, which stops no process",
			"membership/ask_repair.go":        "the repair of a full database, with or without the owner, which stops no process",
		},
	},
	{
		job:     "rewrites a next step for the owner",
		instead: "diagnosis.Finish",
		patterns: map[string]string{
			`nextstep\.Fit$`: `nextstep.Fit(in, next)`,
			`(gate|putRemediesFirst|preferReplace)\(`: `gate(in, next)`,
			`drastic\.(Gate|Filter)$`:                 `drastic.Filter(next, trouble)`,
		},
		allowed: map[string]string{
			"internal/rules/diagnosis/finish.go":  "the one way",
			"internal/rules/diagnosis/explain.go": "gates the steps that come from findings",
			"internal/rules/cause/repair.go":      "has evidence from logs, and no decision",
			"internal/show/observe/advice.go":     "observe has no fleet",
			"internal/show/observe/members.go":    "observe has no fleet",
			"internal/show/view/authority.go":     "judges the silence of the CA's host, which no command of the step names",
		},
	},
	{
		job:      "decides whether there is a quorum",
		instead:  "View.QuorumState",
		patterns: map[string]string{`(return|[\w.]+ :?=) (membership\.)?Quorum(Serving|Lost)\b`: `state = membership.QuorumLost`},
		allowed:  map[string]string{"membership/model_quorum.go": "the one way"},
	},
	{
		job:      "calls a failed read a lost quorum",
		instead:  "View.QuorumState",
		patterns: map[string]string{`(if|case) .*\.Error != "".*\n.*"[^"\n]*(?i:\bquorum\b)`: "if v.Error != \"\" {\nprint(\"no quorum\")}"},
		allowed:  map[string]string{"internal/show/view/observation/print.go": "counts the voters that answer, and says that this host may be cut off"},
	},
	{
		job:      "may take a failed read for a lost quorum",
		instead:  "View.QuorumState",
		patterns: map[string]string{`(v|view|[\w.]*View\w*(\(ctx\))?)\.Error [!=]= ""$`: `_ = in.View.Error != ""`},
		within:   []string{"internal/owner/authority", "internal/owner/install", "internal/owner/mover", "internal/owner/readdress", "internal/owner/recovery"}, // these stop voters as root
		allowed: map[string]string{
			"internal/owner/authority/reset.go":         "waits until etcd answers",
			"internal/owner/authority/rotate.go":        "refuses",
			"internal/owner/authority/rotate_checks.go": "asks QuorumState too",
			"internal/owner/mover/inspect.go":           "refuses",
			"internal/owner/recovery/finished.go":       "forgets nothing",
			"internal/owner/recovery/host.go":           "asks QuorumState too",
			"internal/owner/readdress/stop.go":          "asks QuorumState too",
			"internal/owner/recovery/replace.go":        "refuses",
			"internal/owner/recovery/replace_steps.go":  "refuses or waits",
			"internal/owner/recovery/restore_steps.go":  "waits until etcd answers",
		},
	},
	{
		job:      "reads K3s's files without its command line and variables",
		instead:  "k3sconfig.Unit.Settings",
		patterns: map[string]string{`(k3sconfig\.)?(Read|Parse)Settings\(`: `k3sconfig.ReadSettings(dir)`},
		allowed: map[string]string{
			"internal/host/compose/archive.go":  "the files come out of a container, which has no unit",
			"internal/show/support/filter.go":   "hides also the secrets that a unit overrides",
			"membership/host/grade.go":          "UnitState has the unit's flags",
			"internal/k3s/k3sconfig/home.go":    "a drop-in sets the grade",
			"internal/host/guest/agent.go":      "asks whether the usual files have any key",
			"internal/host/guest/install.go":    "predicts a file that is not written yet, and adds the unit's flags itself",
			"internal/k3s/k3sconfig/address.go": "looks for what Suffrage's own drop-in has to keep",
			"internal/k3s/k3sconfig/agent.go":   "asks about the files that the server and the agent share",
		},
	},
	{
		job:      "follows K3s's --config",
		instead:  "k3sconfig.Unit.Settings or ConfigDir",
		patterns: map[string]string{`[\w.]+Settings\(\w+ ?\+ ?"\.d"|(return|[\w.]+ :?=) file \+ "\.d"$`: `u.Settings(file + ".d")`},
		allowed:  map[string]string{"internal/k3s/k3sconfig/reader.go": "the one way"},
	},
	{
		job:     "formats a duration, a time or a size",
		instead: "a function of internal/base/text/format.go",
		patterns: map[string]string{
			`fmt\.Sprintf\("%[.\d]*[dfg] ?(ms|s|min|h|d|days|[KMG]iB)\b`: `fmt.Sprintf("%d min", n)`,
			`.*\.Format\("2006-[^"]*"\)$`:                                `t.Format("2006-01-02 15:04")`,
		},
		allowed: map[string]string{
			"internal/base/text/format.go":  "the one way",
			"fitness/values.go":             "measurements, as recorded decisions have them",
			"internal/show/report/chart.go": "the round marks on an axis",
		},
	},
	{
		job:      "makes a host's row",
		instead:  "view.NewHostStatus",
		patterns: map[string]string{`[\w.()]+\.Word\([\w.]+\)$|(view\.)?HostStatus\{`: `service.Word(verdict)`},
		allowed:  map[string]string{"internal/show/view/status.go": "the one way"},
	},
}

// TestOneWayForEachJob reads syntax, not types. It finds the usual spellings of a second way, not one behind an alias.
func TestOneWayForEachJob(t *testing.T) {
	product := readProductSnippets(t)
	for _, way := range singleWays {
		t.Run(way.job, func(t *testing.T) {
			seen := map[string]bool{}
			for pattern, example := range way.patterns {
				if len(findSnippets(pattern, parseSnippets(t, "example.go", "package p; func _() {"+example+"}"))) == 0 {
					t.Errorf("the pattern %s misses its example: %s", pattern, example)
				}
				for _, s := range findSnippets(pattern, product) {
					seen[s.at.Filename] = true
					if way.covers(s.at.Filename) && way.allowed[s.at.Filename] == "" {
						t.Errorf("%s %s: %.80s\nUse %s. For an exception, list the file with its reason.", s.at, way.job, s.text, way.instead)
					}
				}
			}
			for file := range way.allowed {
				if !seen[file] || !way.covers(file) {
					t.Errorf("%s has no such code: take it off the list", file)
				}
			}
		})
	}
}

func (w singleWay) covers(file string) bool {
	return w.within == nil || slices.ContainsFunc(w.within, func(dir string) bool { return strings.HasPrefix(file, dir+"/") })
}

// findSnippets returns the snippets that begin with the pattern.
func findSnippets(pattern string, all []sourceSnippet) (found []sourceSnippet) {
	does := regexp.MustCompile("^(?:" + pattern + ")")
	for _, s := range all {
		if does.MatchString(s.text) {
			found = append(found, s)
		}
	}
	return found
}

// sourceSnippet is the text of an expression or a statement.
type sourceSnippet struct {
	at   token.Position
	text string
}

// readProductSnippets parses the repository's Go files, without tests and their helpers.
func readProductSnippets(t *testing.T) (all []sourceSnippet) {
	repository := os.DirFS("../..")
	notProduct := regexp.MustCompile(`^(\..+|bin|testdata|.*tests?)$`)
	err := fs.WalkDir(repository, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && notProduct.MatchString(entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(repository, path)
		if err == nil {
			all = append(all, parseSnippets(t, path, string(source))...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func parseSnippets(t *testing.T, path, source string) (all []sourceSnippet) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		switch node.(type) {
		case *ast.CallExpr, *ast.CompositeLit, *ast.SelectorExpr, *ast.BinaryExpr, *ast.AssignStmt, *ast.ReturnStmt, *ast.IfStmt, *ast.CaseClause:
			start, end := positions.Position(node.Pos()), positions.Position(node.End())
			all = append(all, sourceSnippet{start, source[start.Offset:end.Offset]})
		}
	}
	return all
}
