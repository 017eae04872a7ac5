package incident

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"suffrage/internal/rules/catalog"
)

// These kinds of signs tell the life of the process and of its peers. They never leave the package, and have no type, so that the
// manual does not list them as values of Kind.
const (
	starting   = "starting"
	ready      = "ready"
	stopping   = "stopping"
	stopped    = "stopped"
	restarting = "restarting"
	// ended is systemd's word that the process is gone.
	ended = "ended"
	// fatal is the process's own word that it gives up.
	fatal = "fatal"
	// blocked is why a start does not finish.
	blocked     = "blocked"
	otherError  = "error"
	leaderFound = "leader-found"
	peerLost    = "peer-lost"
	peerFound   = "peer-found"
	// usual is a line that a healthy server has too. No quote has it.
	usual = "usual"
)

// sign is what one known line shows.
type sign struct {
	kind Kind
	at   time.Time
	// shows is the trouble that the text names, for a line that ends or blocks K3s.
	shows Kind
	// isEtcds is true for a fatal line of etcd itself.
	isEtcds bool
	// text is a reason, or a peer's ID.
	text string
	// at and text are those of the newest line that it stands for, and these are those of the oldest one.
	oldestAt   time.Time
	oldestText string
	// count is how many lines it stands for. longest and total are the times that they give.
	count          int
	longest, total time.Duration
	// quote is nil or empty for most kinds.
	quote *Quote
}

// knownLine is a text by which a line is known.
type knownLine struct {
	text string
	kind Kind
}

// jobLines begin systemd's messages about a job. It logs no "Stopping" for a unit that is still starting, and "Stopped" also before
// an automatic restart.
var jobLines = []knownLine{
	{"Starting ", starting},
	{"Started ", ready},
	{"Stopping ", stopping},
	{"Stopped ", stopped},
	{"Failed to start ", usual},
}

// unitLines follow the unit's name in systemd's messages.
var unitLines = []knownLine{
	{statusPrefix, ended},
	{resultPrefix, ended},
	{"Deactivated successfully", ended},
	{"Succeeded", ended}, // before systemd 248
	{"Scheduled restart job", restarting},
	{"A process of this unit has been killed by the OOM killer", OutOfMemory},
	{"systemd-oomd killed ", OutOfMemory},
	{"Skipped due to ", stopped},

	// K3s's pods outlast it in its unit.
	{"Consumed ", usual},
	{"Unit process ", usual},
	{"Found left-over process ", usual},
	{"This usually indicates ", usual},
}

// These begin systemd's two lines about a failure. It leaves out the first for status 0, and for a unit that has had no process.
const (
	statusPrefix = "Main process exited, "
	resultPrefix = "Failed with result "
)

func isResult(text string) bool { return strings.HasPrefix(text, resultPrefix) }

// etcdLines are parts of the field "msg". They are the same in etcd 3.5 and 3.6.
var etcdLines = []knownLine{
	{"starting an etcd server", starting},
	{"slow fdatasync", SlowFsync}, // after one second
	{"apply request took too long", SlowAnswers},
	{"message exceeded backend quota", DatabaseFull},
	{" lost leader ", NoLeader},
	{" elected leader ", leaderFound},
	{" changed leader from ", leaderFound},
	{"peer became inactive", peerLost},
	{"peer became active", peerFound},
	{"removed remote peer", peerFound},
}

// shutdownPrefix begins the error with which newer releases of K3s give up. They then exit with status 0.
const shutdownPrefix = "Shutdown request received: "

// k3sLines begin K3s's own messages.
var k3sLines = []knownLine{
	{"Starting k3s v", starting},
	{"k3s is up and running", ready},
	{shutdownPrefix, fatal},
	{"This node has been removed from the cluster", fatal},
	{"Failed to test etcd connection: ", blocked},
	{"Failed to test data store connection: ", blocked}, // older releases
	{"Slow SQL", SlowAnswers},
}

// kubeletLines begin the errors after which the kubelet ends the process.
var kubeletLines = []knownLine{
	{`"Failed to start ContainerManager"`, fatal},
	{`"Failed to start cAdvisor"`, fatal},
	{`"Kubelet failed to get node info"`, fatal},
	{`"Failed to initialize internal modules"`, fatal},
}

// usualErrors are parts of the errors that a healthy server repeats: those of pods, of its start and of its stop.
var usualErrors = []knownLine{
	{"Error syncing pod", usual},
	{"metrics.k8s.io", usual},
	{"runtime core not ready", usual},
	{"context canceled", usual},
	{"Trace[", usual}, // the many lines about one request to the API server
}

// followsFromSlowness matches the reasons that a slow or silent datastore leads to. Any other reason is its own explanation.
var followsFromSlowness = regexp.MustCompile(`(?i)^$|leaderelection lost|deadline exceeded|timed? ?out|no leader|leader changed`)

// wasKilled matches systemd's status after a signal.
var wasKilled = regexp.MustCompile(`^code=(killed|dumped)`)

var (
	// lostLease is the message with which a component of Kubernetes ends the process.
	lostLease = regexp.MustCompile(`^"?(?i:leaderelection lost)`)
	// passedCheck is in an answer of /readyz. A quote needs its room for the check that has failed.
	passedCheck = regexp.MustCompile(`\[\+\][\w/.-]+ ok(?:\\+n|\n)`)
	// sqlTime is in kine's line, in its older and newer form.
	sqlTime = regexp.MustCompile(`(?:total time: |duration=)([\d.a-z]+)`)
)

// parse returns what a line shows, and what it says. The kind is empty for most lines.
func (r *Reader) parse(l Line) (sign, remark) {
	if l.From == Kernel {
		return r.parseKernel(l), remark{}
	}

	s, said := r.parseByFormat(l)
	switch {
	case s.kind == usual:
		return sign{}, remark{}
	case isAboutLife(s.kind), lookUp(usualErrors, said.text, strings.Contains) != "":
		return s, remark{}
	case (s.kind == "" || s.kind == otherError) && said.tone == failure && isAPITimeout(said.text):
		s.kind = Timeouts
	}
	return s, said
}

// parseByFormat knows each format by the start of the line, so what a pod or a client puts into a line cannot pass for one.
func (r *Reader) parseByFormat(l Line) (sign, remark) {
	line := l.Text
	switch {
	case strings.HasPrefix(line, `{"level":"`):
		return r.parseEtcd(l.At, line)
	case strings.HasPrefix(line, `time="`):
		return parseK3s(line)
	case strings.HasPrefix(line, "panic: "), strings.HasPrefix(line, "fatal error: "):
		return newFatal(line), remark{}
	case strings.HasPrefix(line, r.unitPrefix):
		return parseUnit(strings.TrimPrefix(line, r.unitPrefix))
	}

	if level, message, isValid := cutKlog(line); isValid {
		return parseKubernetes(level, message)
	}

	said := remark{strings.TrimSpace(line), plain}
	if l.From == Process {
		return sign{}, said
	}
	return sign{kind: cmp.Or(r.findKernelCause(line), lookUp(jobLines, line, strings.HasPrefix))}, said
}

func lookUp(table []knownLine, message string, matches func(message, text string) bool) Kind {
	for _, known := range table {
		if matches(message, known.text) {
			return known.kind
		}
	}
	return ""
}

func newFatal(reason string) sign {
	return sign{kind: fatal, text: reason, shows: kindOf(catalog.MatchError(reason))}
}

// etcdEntry has the fields of etcd's lines that matter here.
type etcdEntry struct {
	Level    string `json:"level"`
	Message  string `json:"msg"`
	Error    string `json:"error"`
	Took     string `json:"took"`
	Spent    string `json:"time spent"`
	Method   string `json:"response type"`
	Request  string `json:"request"`
	Response string `json:"response"`
	Peer     string `json:"peer-id"`
	Removed  string `json:"removed-remote-peer-id"`
}

// lenientJSON accepts what etcd's logger writes.
var lenientJSON = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

func (r *Reader) parseEtcd(at time.Time, line string) (sign, remark) {
	var e etcdEntry
	if json.Unmarshal([]byte(line), &e, lenientJSON) != nil {
		return sign{}, remark{}
	}

	said := remark{text: strings.TrimSuffix("etcd: "+e.Message+": "+e.Error, ": ")}
	if e.Level == "fatal" || e.Level == "panic" {
		s := newFatal(said.text)
		s.isEtcds = true
		return s, said
	}
	if e.Level == "error" || e.Error != "" {
		said.tone = failure
	}

	s := sign{kind: lookUp(etcdLines, e.Message, strings.Contains), longest: e.findTime()}
	switch s.kind {
	case SlowAnswers:
		r.countRequest(at, s.longest, e.Request, e.Response)
	case peerLost, peerFound:
		s.text = e.Peer + e.Removed
	case "":
		s.kind = kindOf(catalog.MatchError(e.Error))
	}

	// Any warning that has a duration shows slowness.
	if s.kind == "" && e.Level == "warn" && s.longest > 0 {
		s.kind = SlowAnswers
	}
	return s, said
}

// findTime returns how long something took, or 0. Only "time spent" has a write's wait for the log, but it also times slow
// maintenance.
func (e etcdEntry) findTime() time.Duration {
	if e.Method == "/etcdserverpb.KV/Txn" || e.Method == "/etcdserverpb.KV/Put" {
		return parseDuration(e.Spent)
	}
	return parseDuration(e.Took)
}

func parseK3s(line string) (sign, remark) {
	level, message, isValid := cutLogrus(line)
	if !isValid {
		return sign{}, remark{line, plain}
	}
	if strings.Contains(message, "[+]") {
		message = passedCheck.ReplaceAllLiteralString(message, "")
	}

	kind, inDatastore := lookUp(k3sLines, message, strings.HasPrefix), kindOf(catalog.MatchDatastoreError(message))
	switch {
	case kind == fatal, level == "fatal", level == "panic":
		return newFatal(unquote(strings.TrimPrefix(message, shutdownPrefix))), remark{}
	case kind == blocked:
		return sign{kind: blocked, text: message, shows: kindOf(catalog.MatchError(message))}, remark{message, failure}
	case inDatastore != "":
		return sign{kind: inDatastore}, remark{message, failure}
	case level == "error":
		return sign{kind: otherError, text: message}, remark{message, failure}
	case kind == SlowAnswers, level == "warning": // any warning that has a duration shows slowness
		return parseSlowSQL(line), remark{text: message}
	}
	return sign{kind: kind}, remark{text: message}
}

func parseSlowSQL(line string) sign {
	m := sqlTime.FindStringSubmatch(line)
	if m == nil {
		return sign{}
	}
	return sign{kind: SlowAnswers, longest: parseDuration(m[1])}
}

func parseKubernetes(level byte, message string) (sign, remark) {
	switch {
	case level == 'I', level == 'W':
		return parseTrace(message), remark{text: message}
	case lostLease.MatchString(message):
		return newFatal("leaderelection lost"), remark{}
	case level == 'F', lookUp(kubeletLines, message, strings.HasPrefix) == fatal:
		return newFatal(message), remark{}
	}
	return sign{}, remark{message, failure}
}

func parseUnit(message string) (sign, remark) {
	s := sign{kind: lookUp(unitLines, message, strings.HasPrefix)}
	if status, failed := strings.CutPrefix(message, statusPrefix); failed || isResult(message) {
		s.text = status
	}
	return s, remark{message, systemds}
}

// parseDuration returns 0 for what is no plausible time.
func parseDuration(s string) time.Duration {
	d, err := time.ParseDuration(s)
	if err != nil || d > Period {
		return 0
	}
	return max(d, 0)
}
