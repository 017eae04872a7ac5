package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

// mended has the decisions of the releases that were wrong. A failing test begins each
// of them with "SITUATION → ANSWER": the situation of the released tree, as FILE:LINE or as
// "simulated: WHAT WAS DECIDED", and what is decided now, with the codes of its notes in brackets. The pattern
// must match that text. An entry that matches nothing fails the test, so delete it.
//
// An entry holds for one release, because line numbers differ between them. If several releases
// were wrong, add an entry for each.
var mended = [...]struct{ release, pattern, reason string }{
	{first, `^simulated: .*new-voter-unfit`, "the old voter was removed though the newcomer had become unfit for a vote"},
	{first, `dead\.txt:(72|114|143|153|163) →`, "the removal of a dead voter was refused for what only a swap needs"},
	{first, `(request\.txt:88|target\.txt:109) →`, "many-unfit refused what the owner asked for; it is a warning there"},
	{first, `voters\.txt:265 →`, "voters were counted on by a member list that was too old"},
	{first, `/(blame|signals)\.txt:\d+ → `, "slow links and restarts of one cause are told apart from what is a host's own"},
	{first, `→ refused snapshot-failed`, "a change was planned whose snapshot no voter could save"},
	{first, `^simulated: refused even-target\(\) → step`, "a step towards the number that the owner asked for waited for another number"},
	{first, `target\.txt:(57|166|207) →`, "between one voter and three the fleet rested at two, which stop when either is lost, and the owner could not ask for one"},
	{first, `^simulated: refused removal-refused\(.*→ step wait|(dead\.txt:237|operation\.txt:249) →`, "a removal that was under way was called refused"},
	{first, `^simulated: refused (grade-not-proven\(h\)|new-voter-not-responding.*voter-not-responding\(h\)) → refused`, "healthy hosts were judged by their round trips to dead voters"},
	{first, `regrade\.txt:(143|164|177|397) →`, "a server that could not step down, or up again, waited for ever"},
	{second, `^simulated: refused .*voter-(down|not-responding).*voter-(down|not-responding).* → refused|operation\.txt:(365|462) →`, "healthy hosts were judged by their round trips to dead voters"},
	{second, `(blame\.txt:(89|120|293)|kinds\.txt:125) →`, "many-unfit refused although there were better voters"},
	{second, `(blame\.txt:165|kinds\.txt:(97|110)) →`, "the leader was to go to a voter with the same trouble"},
	{second, `regrade\.txt:(143|164|177|397) →`, "a server that could not step down, or up again, waited for ever"},
	{first, `→ refused (membership-unknown|many-clusters)`, "the mode of the settings file was reported while the stored one could not be read"},
	{second, `→ refused (membership-unknown|many-clusters)`, "the mode of the settings file was reported while the stored one could not be read"},
	{first, `cluster\.txt:(55|69) →`, "etcd 3.5.25 and 3.6.9 were refused without a fault in their membership changes"},
	{second, `(cluster\.txt:(55|69)|upgrade\.txt:(46|126|158)) →`, "etcd 3.5.21, 3.5.25 and 3.6.9 were refused without a fault in their membership changes"},
	{first, `/(marks\.txt:24|request\.txt:29|time\.txt:142) →`, "the plan showed the leader's move at another step than the one at which it runs"},
	{second, `/(leader\.txt:351|marks\.txt:24|request\.txt:29|time\.txt:142) →`, "the plan showed the leader's move at another step than the one at which it runs"},
	{third, `/(blame\.txt:163|destination\.txt:(259|303)|kinds\.txt:107|leader\.txt:351|marks\.txt:24|request\.txt:29|time\.txt:142) →`, "the plan showed the leader's move at another step than the one at which it runs"},
	{first, `/(node\.txt:69|regrade\.txt:(5|56|87|97|217|290)) →`, "a server stepped down, or stayed down, although its memory was safe"},
	{second, `/(node\.txt:69|regrade\.txt:(5|56|87|97|217|290)) →`, "a server stepped down, or stayed down, although its memory was safe"},
	{third, `/(drain\.txt:175|kubelet\.txt:45|node\.txt:69|regrade\.txt:(5|56|87|97|143|166|179|219|292)) →`, "a server stepped down, or stayed down, although its memory was safe"},
	{third, `/record\.txt:(299|319|367) →`, "a repair was refused for its link, although it lowered the expected cost"},
	{third, `/blame\.txt:249 →`, "a gain was shown although one of the candidate's links had not been measured for long enough"},
	{third, `/record\.txt:85 →`, "a disk was unfit for a window that its record shows to be chance"},
	{third, `/destination\.txt:269 →`, "a voter was unfit for the memory with which it had got its vote"},
	{third, `/drain\.txt:(2|30|39|52|127|151) →`, "pods were evicted before the new voter had joined"},
	{third, `/kubelet\.txt:96 →`, "the refusal did not say why a second restart waits"},
	{first, `/k3s\.txt:113 →`, "an undo went on while the order to start the new server could still take effect"},
	{second, `/k3s\.txt:113 →`, "an undo went on while the order to start the new server could still take effect"},
	{third, `/k3s\.txt:124 →`, "an undo went on while the order to start the new server could still take effect"},
	{first, `\[memory-accepted\]`, "a voter was unfit although its memory was safe"},
	{second, `\[memory-accepted\]`, "a voter was unfit although its memory was safe"},
	{third, `\[memory-accepted\]`, "a voter was unfit although its memory was safe"},
	{fourth, `\[memory-accepted\]`, "a voter was unfit although its memory was safe"},
	{third, `/destination\.txt:221 →`, "a voter's first dip below safe memory counted as lasting, because it had long missed the limit"},
	{fourth, `/destination\.txt:221 →`, "a voter's first dip below safe memory counted as lasting, because it had long missed the limit"},
	{fourth, `/regrade\.txt:569 →`, "the swap of an unfit voter waited for hours for a server that could step up"},
	{second, fencedDuringPause, "a pause delayed the fence of a removed server that had come back"},
	{third, fencedDuringPause, "a pause delayed the fence of a removed server that had come back"},
	{fourth, fencedDuringPause, "a pause delayed the fence of a removed server that had come back"},
	{fourth, `/record\.txt:299 → plan h3>h4`, "a slow disk kept its vote, because the wait of its own clients was not counted"},
	{fifth, `/record\.txt:300 → plan h3>h4`, "a slow disk kept its vote, because the wait of its own clients was not counted"},
	{second, saturatedStandby, "a standby with a saturated processor got the vote, because it had more memory"},
	{third, saturatedStandby, "a standby with a saturated processor got the vote, because it had more memory"},
	{fourth, saturatedStandby, "a standby with a saturated processor got the vote, because it had more memory"},
	{fifth, saturatedStandby, "a standby with a saturated processor got the vote, because it had more memory"},
	{sixth, saturatedStandby, "a standby with a saturated processor got the vote, because it had more memory"},
	{fourth, votesGather, "faster voters were offered without a word that they are in one place"},
	{fifth, votesGather, "faster voters were offered without a word that they are in one place"},
	{sixth, votesGather, "faster voters were offered without a word that they are in one place"},
	{seventh, votesGather, "faster voters were offered without a word that they are in one place"},
	{first, repairBeforeSnapshot, repairWaited},
	{second, repairBeforeSnapshot, repairWaited},
	{third, repairBeforeSnapshot, repairWaited},
	{fourth, repairBeforeSnapshot, repairWaited},
	{fifth, repairBeforeSnapshot, repairWaited},
	{sixth, repairBeforeSnapshot, repairWaited},
	{seventh, repairBeforeSnapshot, repairWaited},
	{"e338c087", repairBeforeSnapshot, repairWaited},
	{"e338c087", `/nextstart\.txt:184 → refused start-would-fail`, "an automatic swap would have left a host without K3s"},
}

const (
	repairBeforeSnapshot = `/schedule\.txt:(3|14) → plan h3>h4`
	repairWaited         = "the swap of an unfit voter waited for a scheduled snapshot that had not begun"
)

const votesGather = `/(missedgain\.txt:(121|175|214|228)|night\.txt:140|slow_stays\.txt:37) → .*\[votes-gather\]`

const saturatedStandby = `/signals\.txt:300 → plan h3>h5`

const fencedDuringPause = `(/returned\.txt:58|^simulated: refused paused\(\)) → plan h\d?> dead`

// texts may be worded better at any time. Figures, reasons and the ranking only explain an answer.
var texts = []string{"detail", "why", "text", "next", "advice", "ranked", "note", "warnings", "figures", "reasons", "turned_back"}

// changedWriteTime matches a predicted time that has another value. With a slow disk, the releases up to the fifth
// predicted too little. They forgot that server's own clients, and the wait for an earlier fsync.
var changedWriteTime = regexp.MustCompile(
	`^\.(leadership\.(writes\[\d+]\.\w+|move\.(before|after))|(destination|with_best)\.(before|after)\.(write|degraded)) was `)

func isSlowDisk(r fitness.Reading) bool {
	const slow = 0.005
	return r.Signal == fitness.WALFsync && (max(r.P50, r.Lately[0], r.Lately[1]) > slow || r.Record != nil && r.Record.Typical > slow)
}

// most is how many situations a failing test prints.
const most = 20

// comparison holds decisions of the released commit against those of this tree.
type comparison struct {
	t             *testing.T
	used          [len(mended)]bool
	count, failed int
}

func (c *comparison) add(name string, was any, in membership.Inputs) {
	c.t.Helper()
	c.count++
	now := membership.Decide(in)
	changes := lost("", was, values(c.t, now), texts...)
	if slices.Index(releases, release) <= slices.Index(releases, fifth) && slices.ContainsFunc(in.Readings, isSlowDisk) {
		changes = slices.DeleteFunc(changes, changedWriteTime.MatchString)
	}
	if len(changes) == 0 {
		return
	}
	title := name + " → " + now.Key()
	for _, n := range now.Notes {
		if n.Code != "" {
			title += " [" + string(n.Code) + "]"
		}
	}
	c.differs(title, fmt.Sprintf("%s\nnow: %s", strings.Join(changes, "\n"), now))
}

// differs fails the test, unless the table mended has a reason.
func (c *comparison) differs(title, how string) {
	c.t.Helper()
	for i, m := range mended {
		if m.release == release && regexp.MustCompile(m.pattern).MatchString(title) {
			c.used[i] = true
			return
		}
	}
	if c.failed++; c.failed <= most {
		c.t.Errorf("%s\nIf the answer of %s was wrong, add this to the table mended. What differs:\n%s", title, release, how)
	}
}

func (c *comparison) end() {
	c.t.Helper()
	if c.failed > most {
		c.t.Errorf("%d situations are decided in another way; the first %d are above", c.failed, most)
	}
	c.t.Logf("%d decisions compared", c.count)
}

func TestRecordedInputsAreDecidedAsBefore(t *testing.T) {
	f, err := os.Open(filepath.Join(released(t), "decisions.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	type decided struct {
		Name     string
		Inputs   json.RawMessage
		Decision any
	}
	all := map[string]decided{}
	for d := json.NewDecoder(f); ; {
		var next decided
		if err := d.Decode(&next); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all[next.Name] = next // the last of a name counts
	}
	c := comparison{t: t}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		in, err := membership.ReadInputs(all[name].Inputs)
		if err != nil {
			c.differs(name+" → unreadable: "+err.Error(), "the inputs cannot be read")
			continue
		}
		if (release == third || release == fourth) && in.Policy.Distro().Embedded {
			dropPredictedTimes(all[name].Decision)
		}
		c.add(name, all[name].Decision, in)
	}
	c.end()
	if c.count < 600 {
		t.Error("these are too few")
	}
	for i, m := range mended {
		if m.release == release && !c.used[i] {
			t.Errorf("mended: %s is decided as in %s: delete the entry", m.pattern, release)
		}
	}
}

// values is what a JSON reader gets of v.
func values(t *testing.T, v any) (out any) {
	t.Helper()
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// dropPredictedTimes takes the time of a move out of a decision. With K3s, those releases forgot the servers' start.
func dropPredictedTimes(decision any) {
	keys, _ := decision.(map[string]any)
	for _, value := range keys {
		if destination, is := value.(map[string]any); is {
			delete(destination, "takes")
		}
	}
}
