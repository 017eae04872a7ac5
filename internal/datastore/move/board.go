package move

import (
	"maps"
	"slices"
	"sync"
	"time"

	"suffrage/internal/datastore/offline"
)

// Decision is how a move ends. It is empty until the coordinator has decided.
type Decision string

// The two ends of a move.
const (
	Commit Decision = "commit"
	Undo   Decision = "undo"
)

// Report is what a host tells the coordinator.
type Report struct {
	// ID names the host's last move. Done counts its finished steps of Script.Prepare.
	ID       string `json:"id,omitempty"`
	Done     int    `json:"done"`
	Prepared bool   `json:"prepared,omitempty"`
	// Log is the end of its stopped etcd's log.
	Log offline.Position `json:"log,omitzero"`
	// Decision is the one that it has stored. With WantsUndo it asks for Undo.
	Decision  Decision `json:"decision,omitempty"`
	WantsUndo bool     `json:"wants_undo,omitempty"`
	// Facts are set while it waits for a new move.
	Facts *Facts `json:"facts,omitempty"`
}

// Record is what the coordinator stores. It stays until the next move, for hosts that ask late.
type Record struct {
	Plan     *Plan    `json:"plan"`
	Decision Decision `json:"decision,omitempty"`
	// Informed are the hosts that need not ask for the decision any more.
	Informed []string `json:"informed,omitempty"`
}

// View is the coordinator's answer.
type View struct {
	Record
	// Reports are the newest ones about this move, by host.
	Reports map[string]Report `json:"reports"`
}

// Uninformed returns the hosts that may still need the decision.
func (r Record) Uninformed() []string {
	if r.Plan == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.Plan.Hosts), func(h string) bool { return slices.Contains(r.Informed, h) })
}

// Source returns the voter with the most recent log. By Raft's election rule it has every committed
// write. All voters must have reported their logs.
func (v View) Source() string {
	return slices.MaxFunc(v.Plan.Voters, func(a, b string) int { return v.Reports[a].Log.Compare(v.Reports[b].Log) })
}

// Board is the coordinator's state.
type Board struct {
	save func(Record) error

	mu      sync.Mutex
	record  Record
	reports map[string]Report
	waiting map[string]arrival
}

// arrival is a host that waits for a new move.
type arrival struct {
	facts Facts
	at    time.Time
}

// silentAfter is the time after which a waiting host counts as gone.
const silentAfter = 5 * time.Second

// NewBoard continues with a stored record. save returns when the record is on the disk.
func NewBoard(r Record, save func(Record) error) *Board {
	return &Board{record: r, save: save, reports: map[string]Report{}, waiting: map[string]arrival{}}
}

// Post takes a host's report, and decides if it can. No host sees a decision before it is stored.
func (b *Board) Post(host string, r Report) (View, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.Facts != nil {
		facts := *r.Facts
		facts.Host = host // its key has proven the name
		b.waiting[host] = arrival{facts, time.Now()}
	}
	next := b.record
	if next.Plan == nil || !slices.Contains(next.Plan.Hosts, host) {
		return b.view(), nil
	}
	joined := r.ID == next.Plan.ID
	if joined {
		b.reports[host] = r
	}
	switch {
	case next.Decision != "":
	case joined && (r.WantsUndo || r.Decision == Undo):
		next.Decision = Undo
	case !slices.ContainsFunc(next.Plan.Hosts, func(h string) bool { return !b.reports[h].Prepared }):
		next.Decision = Commit
	}
	if next.Decision != "" && (!joined || r.Decision != "") && !slices.Contains(next.Informed, host) {
		next.Informed = append(slices.Clone(next.Informed), host)
	}
	if next.Decision != b.record.Decision || len(next.Informed) != len(b.record.Informed) {
		if err := b.save(next); err != nil {
			return View{}, err
		}
		b.record = next
	}
	return b.view(), nil
}

func (b *Board) view() View { return View{b.record, maps.Clone(b.reports)} }

// Record returns what is stored.
func (b *Board) Record() Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.record
}

// arrivals returns the facts of those of the hosts that wait now, and the names of the others.
func (b *Board) arrivals(hosts []string) (facts []Facts, missing []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, h := range hosts {
		if a, ok := b.waiting[h]; ok && time.Since(a.at) < silentAfter {
			facts = append(facts, a.facts)
		} else {
			missing = append(missing, h)
		}
	}
	return facts, missing
}

// open begins a confirmed move. All hosts wait for one, so none needs the last decision.
func (b *Board) open(p *Plan) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.save(Record{Plan: p}); err != nil {
		return err
	}
	b.record, b.reports = Record{Plan: p}, map[string]Report{}
	return nil
}
