package event

import (
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// FormerServersBusy is the news that pods still run on former servers after the last swap.
const FormerServersBusy Kind = "FormerServersBusy"

// FormerServers are hosts that have lost their vote, and still run pods.
type FormerServers struct {
	// Pods has a line for each host with pods. Losses says what Commands destroy.
	Pods     []string
	Losses   string
	Commands []advice.Command
}

// maxCommandsText keeps the commands whole, because notify cuts a next step at 600 bytes.
const maxCommandsText = 480

// LastVoteTaken returns the ID of the newest operation that took a host's vote, or "" if that is no news.
func (r Round) LastVoteTaken() string {
	var last membership.Operation
	for _, op := range r.Inputs.Operations {
		if op.Out != "" && op.Outcome == membership.Completed && r.Inputs.Now.Sub(op.Ended) < newsAge && op.Ended.After(last.Ended) {
			last = op
		}
	}
	return last.ID
}

func (f *Findings) addFormerServers(r Round) {
	former := r.FormerServers
	if former == nil {
		return
	}
	// A message has one line for its next step. && makes that line a command, and stops it at a failure.
	line := advice.From(former.Commands[0])
	for _, c := range former.Commands[1:] {
		line = advice.Textf("%s && %s", line, c)
	}
	status := advice.Sudo("suffrage status").On("a voter")
	next := advice.Textf("for details, %s; before you switch these hosts off, run: %s", status, line)
	if len(line.Plain()) > maxCommandsText {
		next = advice.Textf("before you switch these hosts off, get the commands %s", status)
	}
	f.News = append(f.News, newNotice(ID{FormerServersBusy, r.LastVoteTaken()}, "former servers still run pods",
		advice.Textf("A drain stops them there. %s The pods are on %s.", former.Losses, strings.Join(former.Pods, ". On ")), next))
}
