package catalog

import (
	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/nextstart"
	"suffrage/internal/rules/drastic"
)

// Datastore is where a K3s keeps its data.
type Datastore int

// The datastores.
const (
	Etcd Datastore = iota
	SQLite
	// External is a database on which Suffrage gives no advice.
	External
)

// Repair is a step that can lose data or a host.
type Repair struct {
	For  Datastore
	Risk advice.Risk
	// Step is whole sentences, and begins with its condition.
	Step func(host string) advice.Text
}

// repairPage has each repair, also for an owner who knows more than the evidence shows.
const repairPage = "docs/6-other/observe.md#repair-a-datastore"

var (
	keepCopy  = say("The repair can lose data, so first stop K3s, and copy its directory server/db (" + repairPage + ").")
	setServer = say("If there are other servers, first give HOST's K3s the settings server and token, and run this command again. " +
		"Without them, a repair would found a second cluster.")
	awaitRepair = say("If K3s keeps failing after that, run this command again.")
)

// AdviseWithRepairs is Advise with the repairs that package drastic allows. They come last. If it holds one back, the advice says
// what has to come first.
func (r Row) AdviseWithRepairs(host string, d Datastore, t drastic.Trouble) advice.Text {
	withSettings := t
	withSettings.EmptyStart = nextstart.Joins

	var first advice.Text
	var repairs []advice.Text
	for _, repair := range r.Repairs {
		switch {
		case repair.For != d:
		case t.Allows(repair.Risk) && repairs == nil:
			repairs = append(repairs, repair.Risk.Stepf("%s %s", keepCopy(host), repair.Step(host)))
		case t.Allows(repair.Risk):
			repairs = append(repairs, repair.Risk.Stepf("%s", repair.Step(host)))
		case withSettings.Allows(repair.Risk):
			first = setServer(host)
		default:
			first = awaitRepair(host)
		}
	}

	next := r.Advise(host)
	for _, step := range append([]advice.Text{first}, repairs...) {
		if step != nil {
			next = advice.Textf("%s %s", next, step)
		}
	}
	return next
}
