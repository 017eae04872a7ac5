package prometheus

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership/etcd"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/pages"
)

// TestFirstWeekWithoutTheCommand is an owner who has only kubectl, the log and Prometheus.
func TestFirstWeekWithoutTheCommand(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("SKIPPED: it needs jq")
	}
	f := startAnnotatedFleet(t, func(f *fleet) { // a new fleet has no marks, but the demo has set some
		if _, err := f.client(t).Delete(t.Context(), "/suffrage/hosts/", clientv3.WithPrefix()); err != nil {
			t.Fatal(err)
		}
	})
	queries := guideQueries(t)
	plans, gains, disks, marks, canLose := queries[0], queries[1], queries[2], queries[3], queries[4]
	shows := func(expr, want string, labels ...string) {
		t.Helper()
		awaitText(t, expr, want, func() string { return f.prometheus.list(t, expr, labels...) })
	}

	// Kubernetes tracks who writes a Node only once some field has an owner. A kubelet's labels have one.
	labelled := t.TempDir() + "/h4.yaml"
	write(t, labelled, []byte("apiVersion: v1\nkind: Node\nmetadata: {name: h4, labels: {kubernetes.io/hostname: h4}}\n"))
	f.kubectl(t, "apply", "--server-side", "--field-manager=kubelet", "-f", labelled)

	// Mark the hosts.
	f.kubectl(t, "annotate", "node", "h1", "suffrage.io/pinned=true")
	f.kubectl(t, "annotate", "node", "h4", "--field-manager=marks", "suffrage.io/eligible=true", "suffrage.io/eligible-reason=wired, SSD")
	f.kubectl(t, "annotate", "node", "h2", "h3", "suffrage.io/eligible=true")
	const marked = "h1:pinned h2:eligible h3:eligible h4:eligible"
	shows(marks, marked, "host", "mark")
	if note := f.awaitEvent(t, "h4", kube.MarkChanged); !strings.Contains(note, "by marks on its Node: wired, SSD") {
		t.Errorf("the Event of h4's mark says %s", note)
	}

	// A voter gets slow. The owner sees why, what would move, and what that would gain.
	f.slowDisk(t, "h3")
	shows(plans, "h3:h4", "out", "in")
	shows(disks+" > 1", "h3", "host")
	shows(gains+` and on (placement) suffrage_placement == 1`, "after before", "when")
	holds(t, f.prometheus, "the fleet can still lose a voter", canLose+" == 1")
	awaitText(t, "h3's verdict", "unfit", func() string { return f.annotations(t, kube.Verdict)["h3"] })
	eventually(t, patience, "the guide's jq finds the plan", func() error { return f.findPlanInLog(t, "h3", "h4") })

	// The owner wants to keep that vote, and makes a slip. It holds h3, and no other host.
	f.kubectl(t, "annotate", "node", "h3", "suffrage.io/pin=true")
	shows(`suffrage_host_mark{mark="mistaken"} == 1`, "h3", "host")
	shows(plans, "", "out", "in")
	shows(marks+` unless on (host) suffrage_host_mark{host="h3"}`, "h1:pinned h2:eligible h4:eligible", "host", "mark")
	warning := f.awaitEvent(t, "h3", kube.MarkMistaken)
	if logged := f.logged(t, "mark mistaken"); len(logged) == 0 || logged[0]["detail"] != warning || logged[0]["level"] != "WARN" {
		t.Errorf("the Event says %q, and the log %v", warning, logged)
	}

	// The Event's command pins it.
	_, correction, _ := strings.Cut(warning, "run kubectl ")
	f.kubectl(t, strings.Fields(correction)...)
	const pinned = "h1:pinned h2:eligible h3:eligible h3:pinned h4:eligible"
	shows(marks, pinned, "host", "mark")
	shows(`suffrage_refusal_age_seconds{code="pinned"}`, "h3", "subject")

	// A label and a wrong value are slips too.
	f.kubectl(t, "label", "node", "h2", "suffrage.io/pinned=true")
	f.kubectl(t, "annotate", "node", "h5", "suffrage.io/eligible=nope")
	f.kubectl(t, "annotate", "node", "h4", "suffrage.io/of-a-newer-version=1") // this holds nothing
	shows(`suffrage_host_mark{mark="mistaken"} == 1`, "h2 h5", "host")
	f.awaitEvent(t, "h2", kube.MarkMistaken)
	f.awaitEvent(t, "h5", kube.MarkMistaken)
	f.kubectl(t, "label", "node", "h2", "suffrage.io/pinned-")
	f.kubectl(t, "annotate", "node", "h5", "suffrage.io/eligible-")
	shows(marks, pinned, "host", "mark")

	// The log's advice removes the pin in the way in which it was set.
	eventually(t, patience, "the log says how to remove the pin", func() error {
		for _, line := range f.logged(t, "refusal") {
			if strings.Contains(fmt.Sprint(line["next"]), "kubectl annotate node h3 suffrage.io/pinned-") {
				return nil
			}
		}
		return fmt.Errorf("its refusals are %v", f.logged(t, "refusal"))
	})

	// A restart repeats nothing. The next change comes after all that it could have repeated.
	trail := []string{"h1 pinned=true", "h2 eligible=true", "h3 eligible=true", "h3 pinned=true", "h4 eligible=true"}
	f.checkTrail(t, trail)
	f.restartControllers(t)
	f.kubectl(t, "annotate", "node", "h1", "suffrage.io/pinned-")
	f.checkTrail(t, append(trail, "h1 pinned="))
	holds(t, f.prometheus, "the new controllers have counted one change", `sum(suffrage_mark_changes_total) == 1`)

	// Somebody else uses the command. Its mark leaves a trail too, but cannot undo the annotation.
	_, err := f.once(t, "host", "unpin", "h3")
	failure, hasFailed := errors.AsType[*exec.ExitError](err)
	if !hasFailed || !strings.Contains(string(failure.Stderr), "node h3 suffrage.io/pinned-") {
		t.Errorf("host unpin under an annotation: %v", err)
	}
	holds(t, f.prometheus, "the command is counted", `sum(suffrage_mark_changes_total{source="command"}) == 1`)
	awaitText(t, "the command's Event", "1", func() string {
		return fmt.Sprint(strings.Count(strings.Join(f.events(t, "h3", kube.MarkChanged), "\n"), "pinned=false was set by command"))
	})
	t.Logf("%s", f.kubectl(t, "get", "events", "--sort-by=.metadata.creationTimestamp"))
}

func awaitText(t *testing.T, what, want string, read func() string) {
	t.Helper()
	eventually(t, patience, what, func() error {
		if got := read(); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// events returns the notes of a Node's Events with a reason. A repeated one stands once for each time.
func (f *annotatedFleet) events(t *testing.T, host, reason string) (notes []string) {
	t.Helper()
	var list struct {
		Items []struct {
			Message string
			Series  struct{ Count int }
		}
	}
	selector := "involvedObject.name%3D" + host + ",reason%3D" + reason
	if err := json.Unmarshal(f.Get(t, "/api/v1/namespaces/default/events?fieldSelector="+selector), &list); err != nil {
		t.Fatal(err)
	}
	for _, e := range list.Items {
		notes = append(notes, slices.Repeat([]string{e.Message}, max(1, e.Series.Count))...)
	}
	return notes
}

func (f *annotatedFleet) awaitEvent(t *testing.T, host, reason string) (note string) {
	t.Helper()
	eventually(t, patience, host+" has the Event "+reason, func() error {
		notes := slices.DeleteFunc(f.events(t, host, reason), func(note string) bool { return strings.Contains(note, "by command") })
		if len(notes) == 0 {
			return errors.New("it has none")
		}
		note = notes[0]
		return nil
	})
	return note
}

// logged returns the controllers' lines with a message.
func (f *annotatedFleet) logged(t *testing.T, message string) (lines []map[string]any) {
	t.Helper()
	for line := range strings.Lines(f.controllerLog(t)) {
		var fields map[string]any
		if json.Unmarshal([]byte(line), &fields) == nil && fields["msg"] == message {
			lines = append(lines, fields)
		}
	}
	return lines
}

// findPlanInLog runs the guide's jq, and wants the swap with a reason and the times of a write.
func (f *annotatedFleet) findPlanInLog(t *testing.T, out, in string) error {
	t.Helper()
	command := regexp.MustCompile(`jq (-\w+) '(.*)'`).FindStringSubmatch(pages.Read(t, manualPage))
	if command == nil {
		t.Fatalf("%s has no jq", manualPage)
	}
	jq := exec.CommandContext(t.Context(), "jq", command[1:]...)
	jq.Stdin = strings.NewReader(f.controllerLog(t))
	found, err := jq.Output()
	for line := range strings.Lines(string(found)) {
		var p struct {
			Out, In, Reason string
			Now             float64 `json:"write_now_seconds"`
			Then            float64 `json:"write_then_seconds"`
		}
		if json.Unmarshal([]byte(line), &p) == nil && p.Out == out && p.In == in && p.Reason != "" && p.Then > 0 && p.Now >= p.Then {
			t.Log(line)
			return nil
		}
	}
	return fmt.Errorf("it prints %q (%v)", found, err)
}

// checkTrail wants each change of an annotation once: in the log, the Events and the history. Each is "HOST MARK=VALUE".
func (f *annotatedFleet) checkTrail(t *testing.T, changes []string) {
	t.Helper()
	sorted := func(all []string) string { return strings.Join(slices.Sorted(slices.Values(all)), ", ") }
	awaitText(t, "the log's changes", sorted(changes), func() string {
		var found []string
		for _, line := range f.logged(t, "mark changed") {
			if line["source"] == "annotation" {
				found = append(found, fmt.Sprintf("%s %s=%s", line["subject"], line["mark"], line["value"]))
			}
		}
		return sorted(found)
	})
	awaitText(t, "the number of Events", fmt.Sprint(len(changes)), func() string {
		count := 0
		for _, h := range hosts {
			count += strings.Count(strings.Join(f.events(t, h, kube.MarkChanged), "\n"), "set by annotation")
		}
		return fmt.Sprint(count)
	})

	history, err := etcd.LogEntries(t.Context(), f.client(t), etcd.MaxLogEntries)
	var found []string
	for _, entry := range history {
		if change, isAnnotation := strings.CutPrefix(entry.What, "annotate node "); isAnnotation {
			found = append(found, strings.NewReplacer("suffrage.io/", "", "-", "=").Replace(change))
		}
	}
	if err != nil || sorted(found) != sorted(changes) {
		t.Errorf("the history has %s, want %s (%v)", sorted(found), sorted(changes), err)
	}
}
