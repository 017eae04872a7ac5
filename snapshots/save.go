package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/retention"
	"suffrage/membership/etcd"
)

const (
	// stall is how long a save waits for the next byte. A frozen voter keeps its
	// connections open for ever.
	stall = 30 * time.Second
	// longest bounds one save.
	longest = time.Hour
	// progressEvery is how often Progress is told.
	progressEvery = 200 * time.Millisecond
)

// Progress is how far a save has come.
type Progress struct {
	Bytes, Total int64
	Elapsed      time.Duration
}

// Rate is in bytes per second.
func (p Progress) Rate() float64 {
	if p.Elapsed <= 0 {
		return 0
	}
	return float64(p.Bytes) / p.Elapsed.Seconds()
}

func (p Progress) String() string {
	return fmt.Sprintf("%s of %s, %s/s", text.Size(p.Bytes), text.Size(p.Total), text.Size(int64(p.Rate())))
}

// Saved is a snapshot that was just taken and verified: what the record of an
// operation needs. It was there, synced and whole, when Save returned it.
type Saved struct {
	Path string `json:"path"`
	// Time is when the save began, by this host's clock, to the second.
	Time      time.Time `json:"time"`
	Host      string    `json:"host"`
	Member    string    `json:"member"`
	ClusterID string    `json:"cluster_id"`
	// NoQuorum is true if the voter had no leader. Its data may then be much older than the time of the save.
	NoQuorum bool `json:"no_quorum,omitempty"`
	// Doubt is why these data may be wrong or old. It is absent for a good snapshot.
	Doubt Doubt `json:"doubt,omitempty"`
	Facts
	// Took is the time from the first call to the new name, in milliseconds.
	Took int64 `json:"took_ms"`
}

// Save takes a snapshot from a voter into a directory, which is made where it is
// missing. tell, if any, hears of progress about five times a second and once at
// the end of the transfer. After an error there is no new snapshot, and no
// partial file unless the process itself died.
//
// The directory is the owner's, so only a suspect snapshot gets a record. Use an Archive for the host's own directory.
func Save(ctx context.Context, src Source, dir string, tell func(Progress)) (Saved, error) {
	return saver{stall: stall, tell: tell}.save(ctx, src, dir)
}

type saver struct {
	stall time.Duration
	tell  func(Progress)
	kind  retention.Kind // empty outside an Archive
}

func (s saver) save(ctx context.Context, src Source, dir string) (Saved, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, longest, fmt.Errorf("snapshots: a save may take %v", longest))
	defer cancel()
	if !text.IsHostName(src.Host) || len(src.Etcd.Endpoints) != 1 {
		return Saved{}, fmt.Errorf("snapshots: save: host %q with %d endpoints: one host and its own endpoint are needed", src.Host, len(src.Etcd.Endpoints))
	}
	fail := func(err error) (Saved, error) {
		return Saved{}, fmt.Errorf("snapshots: save from %s: %w", src.Host, err)
	}
	if err := makeDir(dir); err != nil {
		return fail(err)
	}
	unlock, err := lock(dir)
	if err != nil {
		return fail(err)
	}
	defer unlock()
	if err := removeLeftovers(dir); err != nil {
		return fail(err)
	}
	v, err := openVoter(ctx, src)
	if err != nil {
		return fail(err)
	}
	defer v.close()
	if err := needFree(dir, v.size, "the database of "+src.Host); err != nil {
		return fail(err)
	}
	at, err := freshSecond(ctx, dir, src.Host)
	if err != nil {
		return fail(err)
	}
	out := Saved{Time: at, Host: src.Host, Member: src.Member, ClusterID: v.cluster, NoQuorum: v.leaderless}
	fill := func(w io.Writer) error { return s.fetch(ctx, v, w) }
	err = written(ctx, dir, &out, v.revision, fill, func(temp string) error {
		earlier, err := listRecorded(dir)
		if err != nil {
			return err
		}
		out.Doubt = findDoubt(ctx, src, out, snapshotData(ctx, out, temp), earlier)
		if ctx.Err() != nil { // an interrupted comparison clears nobody
			return context.Cause(ctx)
		}
		if s.kind == "" && out.Doubt == "" {
			return nil
		}
		return saveRecord{Kind: cmp.Or(s.kind, retention.Owner), Member: out.Member, Doubt: out.Doubt, NoQuorum: out.NoQuorum}.write(out.Path)
	})
	if err != nil {
		return fail(err)
	}
	out.Took = time.Since(began).Milliseconds()
	return out, nil
}

// freshSecond is now, to the second; a second one of the same host within one
// second waits for the next, since it would get the same name.
func freshSecond(ctx context.Context, dir, host string) (time.Time, error) {
	for {
		now := time.Now().UTC()
		at := now.Truncate(time.Second)
		prefix := Name{Time: at, Host: host}.prefix()
		taken, err := filepath.Glob(filepath.Join(globQuote(dir), prefix+"*"))
		if err != nil || len(taken) == 0 {
			return at, err
		}
		if !poll.Sleep(ctx, at.Add(time.Second).Sub(now)) {
			return at, context.Cause(ctx)
		}
	}
}

// prefix is the name without the revision, which is known last.
func (n Name) prefix() string {
	s := n.String()
	return s[:strings.LastIndexByte(s, '_')+1]
}

// written brings what fill writes into a verified file with its final name, and completes out with its path and facts. least is
// the revision that the voter had before. beforeNaming runs when out is complete, and gets the path that the file has until then.
func written(ctx context.Context, dir string, out *Saved, least int64, fill func(io.Writer) error,
	beforeNaming func(temp string) error) (err error) {
	name := Name{Time: out.Time, Host: out.Host}
	temp := filepath.Join(dir, name.prefix()+partial)
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			os.Remove(temp)
		}
	}()
	err = fill(&sparing{File: f})
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if out.Facts, err = verify(ctx, temp); err != nil {
		return err
	}
	if out.Revision < least {
		return fmt.Errorf("it gave a snapshot of revision %d, and was at %d before: look at its log, its database goes backwards",
			out.Revision, least)
	}
	name.Revision = out.Revision
	out.Path = filepath.Join(dir, name.String())
	if err := beforeNaming(temp); err != nil {
		return err
	}
	return place(temp, out.Path)
}

// errStalled ends a transfer that does not move.
var errStalled = errors.New("no byte arrived in time: the voter is frozen or cut off")

// fetch copies the stream to w. It ends when the voter ends it, and that the
// whole was sent is what verifying shows.
func (s saver) fetch(ctx context.Context, v *voter, w io.Writer) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	dog := time.AfterFunc(s.stall, func() { cancel(errStalled) })
	defer dog.Stop()
	stream, err := v.maintenance.Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return v.fail(ctx, "snapshot", err)
	}
	began, told := time.Now(), time.Time{}
	p := Progress{Total: v.size}
	limit := 2*v.size + 64<<20
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			if s.tell != nil {
				s.tell(p)
			}
			return nil
		}
		if err != nil {
			return fmt.Errorf("after %v: %w", p, v.fail(ctx, "snapshot", err))
		}
		if len(r.Blob) > 0 {
			dog.Reset(s.stall)
		}
		p.Bytes += int64(len(r.Blob))
		// The size at Status may have grown since; the first replies know better.
		p.Total = max(p.Bytes, p.Bytes+int64(min(r.RemainingBytes, 1<<50)))
		if p.Bytes > limit {
			return fmt.Errorf("it sends more than %s, twice the size that it told: this is no snapshot", text.Size(limit))
		}
		if _, err := w.Write(r.Blob); err != nil {
			return fmt.Errorf("after %v: %w", p, err)
		}
		p.Elapsed = time.Since(began)
		if s.tell != nil && time.Since(told) >= progressEvery {
			told = time.Now()
			s.tell(p)
		}
	}
}

// voter is a connection to the one that was named.
type voter struct {
	endpoint    string
	cluster     string
	size        int64 // of the database on its disk
	revision    int64
	leaderless  bool
	maintenance pb.MaintenanceClient
	close       func() error
}

// openVoter connects, and makes sure of who answers.
func openVoter(ctx context.Context, src Source) (*voter, error) {
	endpoint := src.Etcd.Endpoints[0]
	if err := ping(ctx, src.Etcd); err != nil {
		return nil, silentError{err}
	}
	client, err := src.Etcd.Client()
	if err != nil {
		return nil, err
	}
	// The bare connection: Status and Snapshot go over one, and nothing retries.
	v := &voter{endpoint: endpoint, maintenance: pb.NewMaintenanceClient(client.ActiveConnection()), close: client.Close}
	status, cancel := rtt.WithTimeout(ctx, src.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	s, err := v.maintenance.Status(status, &pb.StatusRequest{}, grpc.WaitForReady(true))
	switch {
	case err != nil:
		err = silentError{v.fail(status, "status", err)}
	case etcd.ID(s.Header.GetMemberId()) != src.Member:
		err = fmt.Errorf("member %s answers at %s, not %s: nothing was saved; look at where the address leads", etcd.ID(s.Header.GetMemberId()), endpoint, src.Member)
	case s.IsLearner:
		err = fmt.Errorf("%w: it is a learner still, and may lack most of the data", ErrNoVote)
	}
	if err != nil {
		client.Close()
		return nil, err
	}
	v.cluster, v.size, v.revision = etcd.ID(s.Header.GetClusterId()), s.DbSize, s.Header.GetRevision()
	v.leaderless = s.Leader == 0
	return v, nil
}

// ping says why a connection cannot be made; etcd's client only says that it
// could not in time.
func ping(ctx context.Context, cfg etcd.Config) error {
	t, err := cfg.TLS()
	if err != nil {
		return err
	}
	c, err := etcd.Dial(cfg.Endpoints[0], t)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := rtt.WithTimeout(ctx, cfg.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	return c.Ping(ctx)
}

// fail gives gRPC's error with its cause, in the form that etcd.Explain reads.
func (v *voter) fail(ctx context.Context, op string, err error) error {
	err = rpctypes.Error(err)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return &etcd.CallError{Op: op, Endpoint: v.endpoint, Err: err, Accepted: true}
}

// silentError means that the voter did not answer, as during a restart. No transfer has begun.
type silentError struct{ error }

func (e silentError) Unwrap() error { return e.error }

// ErrNoVote means that the host has no vote, so no snapshot is taken from it.
var ErrNoVote = errors.New("snapshots: it has no vote")

// Source is the one voter that a snapshot is taken from.
type Source struct {
	// Host is its name in the roster.
	Host string
	// Member is its ID, as etcdctl prints it.
	Member string
	// Etcd is how to reach it: with exactly one endpoint, the member's own.
	Etcd etcd.Config
	// Cluster has the voters with which the snapshot is compared.
	Cluster etcd.Observation
	// HashKeys asks their agents. Without it a big database is not compared.
	HashKeys etcd.KeysHasher
}

// SourceOf finds the voter of a host in an observation. It does not ask for a
// quorum: when that is lost, a snapshot of what is left is worth the most.
func SourceOf(ob etcd.Observation, cfg etcd.Config, host string) (Source, error) {
	if len(ob.Members) == 0 {
		return Source{}, silentError{fmt.Errorf("snapshots: find the member of %s: %s", host, ob.Error)}
	}
	var voters []string
	for _, m := range ob.Members {
		if !m.Learner && m.Host != "" {
			voters = append(voters, m.Host)
		}
	}
	for _, m := range ob.Members {
		switch {
		case m.Host != host || host == "":
			continue
		case m.Learner:
			return Source{}, fmt.Errorf("%w: %s is a learner still; voters: %s", ErrNoVote, host, strings.Join(voters, ", "))
		case ob.Reached[m.ID] == "":
			return Source{}, silentError{fmt.Errorf("snapshots: member %s of %s does not answer: %s; voters: %s",
				m.ID, host, m.Error, strings.Join(voters, ", "))}
		}
		cfg.Endpoints = []string{ob.Reached[m.ID]}
		return Source{Host: host, Member: m.ID, Etcd: cfg, Cluster: ob}, nil
	}
	return Source{}, fmt.Errorf("%w: %s; voters: %s", ErrNoVote, host, strings.Join(voters, ", "))
}
