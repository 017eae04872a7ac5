package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"suffrage/membership"
)

// result is what one run measured.
type result struct {
	*world
	moved, unmoved, fixed score
	last, best            raft
	// right is the time until the expected hosts voted and led; 0 if no move is expected.
	right                                 int
	swaps, needless, leaderMoves, changes int
	messages                              int
	tally                                 tally
	misses                                []string
	log                                   string
}

// measure runs the product in a world, with the given seconds between calm rounds.
func measure(w *world, calm int, verbose bool) result {
	c := &controller{cluster: newCluster(w), calm: calm, verbose: verbose}
	moved, err := c.run()
	r := result{world: w, moved: moved, unmoved: w.replay(w.firstVoters(), false), last: c.raft, best: w.bestFixed(),
		leaderMoves: len(c.leaderMoves), changes: c.changes, messages: c.messages, tally: c.tally, log: c.log.String()}
	r.fixed = w.replay(r.best, true)
	if err != nil {
		r.missf("%v", err)
	}
	if c.open != nil {
		c.operations = append(c.operations, *c.open)
	}
	lostVote := map[string]int{}
	for _, op := range c.operations {
		if op.Change() != membership.Swap {
			continue
		}
		r.swaps++
		// If a vote goes back although no disk has changed, one of the two swaps was needless.
		// Nobody could know that a host sleeps before its first night, so a vote may go back for that.
		at := int(op.Begun.Unix() - epoch)
		lost, returns := lostVote[op.In]
		returns = returns && w.hosts[w.index(op.Out)].night.length == 0
		if returns && (lost < w.onset()) == (at < w.onset()) || w.isNeedless(w.index(op.In), w.index(op.Out), at) {
			r.needless++
		}
		if op.Outcome == membership.Completed {
			lostVote[op.Out] = at
		}
	}
	for _, e := range w.expects {
		if (e.timeout == never || e.timeout == w.timeout) && (e.placement == "" || e.placement == w.placement) {
			r.checkCounts(e)
			r.checkMove(e, c.history)
		}
	}
	return r
}

func (r *result) missf(format string, args ...any) {
	r.misses = append(r.misses, fmt.Sprintf(format, args...))
}

func (r *result) checkCounts(e expectation) {
	check := func(what string, n, most int) {
		if most != never && n > most {
			r.missf("%s: %d, expected at most %d", what, n, most)
		}
	}
	check("swaps", r.swaps, e.swaps)
	check("leader moves", r.leaderMoves, e.leaderMoves)
	check("messages to the owner", r.messages, e.messages)
	check("changes of decision a day", r.changes*day/max(day, r.end), e.changes)
	check("seconds without a quorum", r.tally.noQuorum, e.noQuorum)
	check("seconds without advice", r.tally.unadvised, e.unadvised)
	check("percent of the time with an unfit voter", 100*r.tally.unfit/r.end, e.unfit)
	check("percent of the time with a refusal", 100*r.tally.refused/r.end, e.refused)
}

func (r *result) checkMove(e expectation, history []state) {
	if len(e.in)+len(e.out)+len(e.notLeader) == 0 {
		return
	}
	isRight := func(s state) bool {
		return len(without(e.in, s.voters...)) == 0 && !slices.Contains(e.notLeader, s.leader) &&
			len(s.voters) == r.voters && len(without(s.voters, e.out...)) == r.voters
	}
	if !isRight(history[len(history)-1]) {
		r.right = never
		r.missf("it ends with the wrong voters or leader: %s", r.describe(r.last))
		return
	}
	took := max(0, history[slices.IndexFunc(history, isRight)].from-r.onset())
	if e.within != never && took > e.within {
		r.missf("the right move took %s, expected within %s", seconds(took), seconds(e.within))
	}
	hasRightLeader := func(s state) bool { return !slices.Contains(e.notLeader, s.leader) }
	if left := history[slices.IndexFunc(history, hasRightLeader)].from - r.onset(); e.leaderWithin != never && left > e.leaderWithin {
		r.missf("the leader left after %s, expected within %s", seconds(left), seconds(e.leaderWithin))
	}
	if r.right != never {
		r.right = max(r.right, took)
	}
}

// per turns a count of the whole run into a rate.
func (r result) per(span, count int) float64 { return float64(count) * float64(span) / float64(r.end) }

// criteria are what random fleets are judged by. percent is the share of fleets that may miss one.
var criteria = []struct {
	text    string
	percent int
	missed  func(r result) bool
}{
	{"a fixed choice is clearly better on the last day", 5, func(r result) bool {
		ours, fixed := r.moved.lastDay.mean(), r.fixed.lastDay.mean()
		stalls, fixedStalls := r.moved.lastDay.stallTime(), r.fixed.lastDay.stallTime()
		return fixed <= ours/2 && fixed <= ours-3 && fixedStalls <= stalls+hour || fixedStalls <= stalls/2 && fixedStalls <= stalls-hour
	}},
	{`the last day is worse than with "never move"`, 0, func(r result) bool {
		ours, unmoved := r.moved.lastDay.mean(), r.unmoved.lastDay.mean()
		safer := r.countUnsafe(r.last.voters) < r.countUnsafe(r.firstVoters().voters)
		return ours > 1.05*unmoved && ours > unmoved+1 && !safer
	}},
	{"more than two needless moves a week", 0, func(r result) bool { return r.per(week, r.needless) > 2 }},
}

const heading = `             right       a week:     a day:  mean write, ms     stall, s a day  % of time
run     seed after swaps needl. lead changes  ours never fixed  ours never fixed unfit ref.
`

func (r result) print(out io.Writer) {
	right := "-"
	switch {
	case r.right == never:
		right = "never"
	case r.right >= 3*hour:
		right = fmt.Sprintf("%.1fh", float64(r.right)/hour)
	case r.right > 0:
		right = fmt.Sprintf("%.0fm", float64(r.right)/minute)
	}
	run := fmt.Sprintf("%ds %s", r.timeout, r.placement)
	fmt.Fprintf(out, "%s%-9s%3d %5s %5d %6.0f %4.0f %7.0f %5.1f %5.1f %5.1f %5.0f %5.0f %5.0f %5.0f %4.0f\n", r.log, run, r.seed, right, r.swaps,
		r.per(week, r.needless), r.per(week, r.leaderMoves), r.per(day, r.changes),
		r.moved.all.mean(), r.unmoved.all.mean(), r.fixed.all.mean(),
		r.moved.all.stallTime(), r.unmoved.all.stallTime(), r.fixed.all.stallTime(), r.per(100, r.tally.unfit), r.per(100, r.tally.refused))
	for _, miss := range r.misses {
		fmt.Fprintln(out, "  MISS:", miss)
	}
}

// printFile prints the fleet's file, with its misses as comments.
func (r result) printFile(out io.Writer) {
	fmt.Fprintf(out, "\n# %s: %s\n", r.name, strings.Join(r.misses, "\n# "))
	fmt.Fprintf(out, "# last day: %.1f ms, ends with %s; never move: %.1f ms\n", r.moved.lastDay.mean(), r.describe(r.last), r.unmoved.lastDay.mean())
	fmt.Fprintf(out, "# best fixed choice: %.1f ms with %s\n", r.fixed.lastDay.mean(), r.describe(r.best))
	fmt.Fprintf(out, "# swaps: %d, needless: %d, leader moves: %d\n%s", r.swaps, r.needless, r.leaderMoves, r.text)
}
