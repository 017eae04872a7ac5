package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/rules/retention"
	"suffrage/snapshots"
)

// maxReceipts bounds the state while destinations refuse to store or to remove. It is more than the copies that
// hosts and a bucket keep at the highest snapshots.keep.
const maxReceipts = 5 * snapshots.MaxKeep

// state is the Worker's memory, in backup.json beside the snapshots.
type state struct {
	// Snapshot is the newest one that the Worker has saved. It is nil if this host has nothing to send.
	Snapshot *snapshots.Saved `json:"snapshot,omitempty"`
	// Kind is why it was saved. Stored data may lack it.
	Kind retention.Kind `json:"kind,omitempty"`
	// Secrets is what Options.Secrets returned before that snapshot.
	Secrets string `json:"secrets,omitempty"`
	// NotSaved is why the newest save failed. Failed is why sending or proving did.
	NotSaved string `json:"not_saved,omitempty"`
	Failed   string `json:"failed,omitempty"`
	// ShortOfSpace are the hosts on which older backups were deleted to make room for the newest one.
	ShortOfSpace []string `json:"short_of_space,omitempty"`
	// Proven is when the last successful proof began.
	Proven time.Time `json:"proven,omitzero"`
	// Copies are in the order of sending.
	Copies []receipt `json:"copies,omitempty"`
}

// receipt says what was sent where.
type receipt struct {
	Place  string `json:"place"`
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// Kind is that of its snapshot. A receipt without one counts as scheduled.
	Kind retention.Kind `json:"kind,omitempty"`
	// Doubt is that of the bundle.
	Doubt snapshots.Doubt `json:"doubt,omitempty"`
	// NoQuorum stands for that doubt in stored data.
	NoQuorum bool `json:"no_quorum,omitempty"`
	// Read is when the copy was last checked, and Intact what that found. Only an intact copy counts.
	Read   time.Time `json:"read,omitzero"`
	Intact bool      `json:"intact"`
	// Proven is set if its snapshot has passed the drill. Stored data may lack it.
	Proven bool `json:"proven,omitempty"`
}

func (r receipt) inBucket() bool { return IsURL(r.Place) }

func (r receipt) isIntact() bool { return r.Intact }
func (r receipt) isGood() bool   { return r.Intact && r.Doubt == "" }
func (r receipt) isProven() bool { return r.Intact && r.Proven }

// countsWith reports whether two copies share a count: all hosts have one, and the bucket has its own.
func (r receipt) countsWith(other receipt) bool { return r.inBucket() == other.inBucket() }

func (r receipt) parcel() snapshots.Parcel {
	return snapshots.Parcel{Name: r.Name, Size: r.Size, Doubt: r.Doubt}
}

// backup describes the copy for package retention.
func (r receipt) backup() retention.Backup {
	return retention.Backup{
		Kind: cmp.Or(r.Kind, retention.Scheduled), Doubt: string(r.Doubt), Broken: !r.Intact, Proven: r.Proven, Size: r.Size,
	}
}

func (s *state) kind() retention.Kind { return cmp.Or(s.Kind, retention.Scheduled) }

func stateFile(dir string) string { return filepath.Join(dir, "backup.json") }

func loadState(dir string) (s state, err error) {
	data, err := os.ReadFile(stateFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return state{}, err
	}
	s.migrate()
	return s, nil
}

// migrate fills in what stored data may lack.
func (s *state) migrate() {
	if s.Snapshot != nil {
		s.Snapshot.Doubt = s.Snapshot.Doubt.OrNoQuorum(s.Snapshot.NoQuorum)
	}
	for i, r := range s.Copies {
		s.Copies[i].Doubt = r.Doubt.OrNoQuorum(r.NoQuorum)
	}

	// A proof is of the backup that was the newest then.
	if !slices.ContainsFunc(s.Copies, func(r receipt) bool { return r.Proven }) {
		s.markProven(s.newest(func(r receipt) bool {
			name, err := snapshots.ParseBundleName(r.Name)
			return err == nil && r.isGood() && !name.Time.After(s.Proven)
		}))
	}
}

// markProven notes a passed drill for the copies of a bundle.
func (s *state) markProven(name string) {
	for i, r := range s.Copies {
		if r.Name == name && r.isGood() {
			s.Copies[i].Proven = true
		}
	}
}

// lacksProven reports whether a bundle has a good copy on a host, or in the bucket, and no copy there is proven.
func (s *state) lacksProven(name string) bool {
	return slices.ContainsFunc(s.Copies, func(r receipt) bool {
		isProvenBeside := func(other receipt) bool { return other.isProven() && other.countsWith(r) }
		return r.Name == name && r.isGood() && !slices.ContainsFunc(s.Copies, isProvenBeside)
	})
}

// standsIn reports whether a bundle has a good copy that makes up for the loss of another copy.
func (s *state) standsIn(name string, lost receipt) bool {
	return slices.ContainsFunc(s.Copies, func(r receipt) bool {
		return r.Name == name && r.isGood() && (lost.Name != name || r.countsWith(lost))
	})
}

// save writes no file on a host that has nothing to remember.
func (s *state) save(dir string) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	switch old, err := os.ReadFile(stateFile(dir)); {
	case string(old) == string(data), errors.Is(err, fs.ErrNotExist) && string(data) == "{}":
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return durable.WriteFile(stateFile(dir), data, 0o600)
}

// predates reports whether the snapshot may be older than these secrets.
func (s *state) predates(secrets string) bool { return secrets != "" && secrets != s.Secrets }

func (s *state) noteShortage(host string) {
	if !slices.Contains(s.ShortOfSpace, host) {
		s.ShortOfSpace = append(s.ShortOfSpace, host)
	}
}

// add replaces the receipt of an earlier attempt, and returns the new one.
func (s *state) add(r receipt) *receipt {
	s.Copies = slices.DeleteFunc(s.Copies, func(old receipt) bool { return old.Place == r.Place && old.Name == r.Name })
	if len(s.Copies) >= maxReceipts {
		i := max(0, slices.IndexFunc(s.Copies, func(old receipt) bool { return !old.Intact }))
		s.Copies = slices.Delete(s.Copies, i, i+1)
	}
	s.Copies = append(s.Copies, r)
	return &s.Copies[len(s.Copies)-1]
}

// placesOf returns where a bundle has copies that count.
func (s *state) placesOf(name string, counts func(receipt) bool) (places []string) {
	for _, r := range s.Copies {
		if r.Name == name && counts(r) {
			places = append(places, r.Place)
		}
	}
	return places
}

// newest is the name of the newest bundle that has a copy that counts, or "".
func (s *state) newest(counts func(receipt) bool) string {
	for _, r := range slices.Backward(s.Copies) {
		if counts(r) {
			return r.Name
		}
	}
	return ""
}

// expired returns the copies to delete. All hosts share one count, and the bucket has its own.
func (s *state) expired(onHosts, inBucket int) []receipt {
	fromHosts, _ := s.decide(func(r receipt) bool { return !r.inBucket() }, retention.Limits{Keep: onHosts})
	fromBucket, _ := s.decide(receipt.inBucket, retention.Limits{Keep: cmp.Or(inBucket, onHosts)})
	return append(fromHosts, fromBucket...)
}

// decide applies package retention to some of the copies. newestGood points into Copies, and is nil if none of them is good.
func (s *state) decide(among func(receipt) bool, limits retention.Limits) (remove []receipt, newestGood *receipt) {
	var copies []*receipt
	var backups []retention.Backup
	for i, r := range s.Copies {
		if among(r) {
			copies, backups = append(copies, &s.Copies[i]), append(backups, r.backup())
		}
	}
	d := retention.Decide(backups, limits)
	for _, i := range d.Delete {
		remove = append(remove, *copies[i])
	}
	if d.NewestGood >= 0 {
		newestGood = copies[d.NewestGood]
	}
	return remove, newestGood
}
