package membership

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// FillingAdvice warns of voters whose database or disk is nearly full. The decision has the same warnings.
func FillingAdvice(in Inputs) []advice.Text { return textsOf(assess(in).warnFilling()) }

// warnFilling warns of voters whose database or disk is nearly full.
func (a *assessment) warnFilling() []Caution {
	out := a.in.View.warnDatabaseSpace()
	for _, v := range a.voters {
		if h := a.hosts[v]; h.Reachable && h.Facts.Disk != "" && h.Facts.DiskFree < 2*logRoom {
			next := advice.From("free some space on " + v)
			if a.in.Open == nil && a.in.View.voterAnswers(v) { // otherwise the swap would be refused
				next = advice.Textf("%s%s", next, a.in.offerSwap(v, "STANDBY"))
			}
			state := "nearly full"
			if h.Facts.DiskFree < logRoom/2 {
				state = "full"
			}
			summary := fmt.Sprintf("%s's disk is %s. It has %s free, and its etcd stops if its next log file of 64 MiB does not fit",
				v, state, formatBytes(h.Facts.DiskFree))
			out = append(out, newCaution(DiskFilling, v, summary, next))
		}
	}
	return out
}

// logSpace is what etcd's log can grow to: the five files that it keeps, and the one that it allocates in advance.
const logSpace = 6 * 64 << 20

// warnLittleSpace warns of voters whose disk may fill up in normal work. warnFilling takes over when it is nearly full.
func (a *assessment) warnLittleSpace() (out []Caution) {
	need := logSpace + 2*a.largestDB
	for _, v := range a.voters {
		h := a.hosts[v]
		hasReported := h.Reachable && h.Facts.Disk != ""
		isTight := h.Facts.DiskFree >= 2*logRoom && h.Facts.DiskFree < need
		if hasReported && isTight {
			summary := fmt.Sprintf("the disk of %s has only %s free, but etcd's log, a snapshot and a defragmentation can take %s",
				v, formatBytes(h.Facts.DiskFree), formatBytes(need))
			out = append(out, newCaution("little-space", v, summary, "free some space there"))
		}
	}
	return out
}

// warnDisks passes on the problems that agents report about the disks of voters and candidates. A voter whose disk the
// probes miss gets no warning, because etcd's own histograms measure it.
func (a *assessment) warnDisks() (out []Caution) {
	for _, name := range slices.Concat(a.voters, a.candidates()) {
		h := a.hosts[name]
		if f := &h.Facts; h.Reachable && f.DiskProblem != "" && (f.DiskInMemory || f.DiskFree == 0 || !a.isVoter(name)) {
			out = append(out, newCaution(DiskProblem, name, "on "+name+", "+f.DiskProblem, ""))
		}
	}
	return out
}

// SpaceWarnings name the voters whose database is nearly full, with the remedy.
func (v View) SpaceWarnings() []string { return each(v.SpaceAdvice(), advice.Text.Plain) }

// SpaceAdvice is SpaceWarnings as values.
func (v View) SpaceAdvice() []advice.Text { return textsOf(v.warnDatabaseSpace()) }

// warnDatabaseSpace warns of the voters whose database is nearly full, or soon will be.
func (v View) warnDatabaseSpace() (out []Caution) {
	for _, m := range respondingVoters(v) {
		quota, assumed := m.LikelyQuota(), ""
		g := v.Growth(m)
		soon := g != nil && g.FullIn != nil && g.FullIn.Std() < soonFull && m.DBInUse >= quota/2
		if quota <= 0 || !soon && !m.NearlyFull() {
			continue
		}
		if m.Quota == 0 {
			assumed = " (etcd's default)"
		}
		summary := fmt.Sprintf("the database of %s has reached %d %% of its quota, and at 100 %% every write fails",
			m.Label(), 100*m.DBSize/quota)
		sizes := fmt.Sprintf("; it has %s of %s%s, and %s are in use", formatBytes(m.DBSize), formatBytes(quota), assumed, formatBytes(m.DBInUse))
		c := newCaution(DatabaseFilling, m.Label(), summary, advice.Textf("%s (docs/4-operate/database.md)", m.spaceAdvice()))
		c.Text = advice.Textf("%s%s", c.Text, sizes)
		if g != nil {
			c.Summary, c.Text = c.Summary+"; "+g.String(), advice.Textf("%s; %s", c.Text, g.String())
		}
		out = append(out, c)
	}
	return out
}

// warnDefrag says that mode active would defragment, or what the owner must do before it can.
func warnDefrag(in Inputs) []Caution {
	why := Fragmentation(in.View)
	if !in.Policy.Defrag || why == "" || !in.View.IsUsable() {
		return nil
	}
	if f := lists.Find(defragOfAllVoters(in.View).Refusals(in), BlocksDefrag); f != nil {
		return []Caution{wholeCaution("defrag-blocked", advice.Textf("%s, but Suffrage cannot defragment it: %s; %s",
			why, f.Summary, f.NextStep()))}
	}
	if in.Policy.Mode != Active {
		return []Caution{wholeCaution("defrag-due", advice.Textf("%s, so mode active would defragment etcd; to do it now: %s",
			why, advice.Run("suffrage db defrag")))}
	}
	return nil
}
