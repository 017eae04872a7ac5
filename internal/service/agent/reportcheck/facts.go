package reportcheck

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership/host"
)

// maxDatabase is the largest file that bbolt opens, in bytes.
const maxDatabase = 1 << 48

// factsProblem says which of a host's facts is impossible or too large, or returns "".
func factsProblem(f *fitness.Facts, now int64) string {
	switch {
	case !IsZone(f.Zone):
		return "its zone is not printable or too long"
	case !(f.System.Steal >= 0 && f.System.Steal <= 1) || f.System.Booted > now+Slack:
		return fmt.Sprintf("its machine started at %d and lost %v of its processor time", f.System.Booted, f.System.Steal)
	case f.Started < 0 || f.Started > now+Slack || f.K3sStarted < 0 || f.K3sStarted > now+Slack:
		return fmt.Sprintf("its agent started at %d and its K3s at %d, after the report's %d", f.Started, f.K3sStarted, now)
	case f.MemoryTotal < 0 || f.DiskFree < 0:
		return "less than nothing of memory or disk"
	case f.K3sDatabase != nil && (f.K3sDatabase.Size < 0 || f.K3sDatabase.Size > maxDatabase):
		return fmt.Sprintf("its database has %d bytes", f.K3sDatabase.Size)
	case f.OverlayExpires < 0 || f.OverlayExpires > now+MaxExpiry:
		return fmt.Sprintf("its key of the overlay ends at %d", f.OverlayExpires)
	case f.CertificateExpires < 0 || f.CertificateExpires > now+MaxExpiry:
		return fmt.Sprintf("its certificate ends at %d", f.CertificateExpires)
	case len(f.Paths) > MaxPeers || len(f.Probes) > 32:
		return fmt.Sprintf("%d paths and %d probes", len(f.Paths), len(f.Probes))
	case f.Member != nil && (f.Member.Started < 0 || f.Member.Started > now+Slack):
		return fmt.Sprintf("its member started at %d, after the report's %d", f.Member.Started, now)
	case f.ScheduledSnapshot != nil && (f.ScheduledSnapshot.Next < 0 || f.ScheduledSnapshot.Next > now+MaxAhead):
		return fmt.Sprintf("its next scheduled snapshot is at %d, more than %d s after the report's %d", f.ScheduledSnapshot.Next, MaxAhead/int64(time.Second/time.Microsecond), now)
	}
	texts := []string{
		f.Link.Device, f.Link.Note, f.OverlayNote, f.Disk, f.DiskProblem,
		f.System.OS, f.System.Kernel, f.System.Guest, f.System.BootID, f.System.NeedsReboot, f.System.RebootsBy,
		f.Etcd, f.K3s, f.K3sJoinsAt, f.ServerError,
	}
	if f.Member != nil {
		texts = append(texts, f.Member.Note)
	}
	if len(f.CertificateErrors) > fitness.MaxCertificateErrors {
		return fmt.Sprintf("%d certificate errors", len(f.CertificateErrors))
	}
	for _, e := range f.CertificateErrors {
		texts = append(texts, e.Peer)
	}
	if s := f.Server; s != nil {
		if s.Starts < 0 || len(s.Snapshots) > host.MaxSnapshots {
			return fmt.Sprintf("its etcd server has %d starts and %d snapshots", s.Starts, len(s.Snapshots))
		}
		for _, n := range s.Snapshots {
			if n.Revision < 0 || n.Size < 0 {
				return fmt.Sprintf("a snapshot of %d bytes at revision %d", n.Size, n.Revision)
			}
			texts = append(texts, n.Operation, n.File, n.Hash)
		}
		texts = append(texts, s.Member, s.DatastoreDir, s.JoinError, s.StoredSwap)
		if c := s.Checks; c != nil {
			texts = append(texts, c.APIServer, c.Kubelet)
		}
	}
	if len(f.K3sProblems) > MaxK3sProblems {
		return fmt.Sprintf("%d problems of K3s", len(f.K3sProblems))
	}
	for _, p := range f.K3sProblems {
		texts = append(texts, p.Code, p.Text, p.Next)
	}
	if len(f.K3sSettings) > 1000 {
		return fmt.Sprintf("%d settings of K3s", len(f.K3sSettings))
	}
	for key, hash := range f.K3sSettings {
		if !IsPrintable(key+hash, MaxText) {
			return "a setting of K3s is not printable or too long"
		}
	}
	if c := f.K3sCarry; c != nil {
		if len(c.Digests) > 1000 || len(c.Fixed) > 1000 || len(c.Own)+len(c.Unknown) > 1000 || len(c.Carried) > len(c.Digests) {
			return fmt.Sprintf("%d settings of K3s to carry, %d fixed ones, and %d of its own", len(c.Digests), len(c.Fixed), len(c.Own))
		}
		for key, digest := range c.Digests {
			texts = append(texts, key, digest)
		}
		texts = slices.Concat(texts, c.Fixed, c.Own, c.Unknown, c.Carried)
	}
	if b := f.Backup; b != nil {
		if n := max(len(b.Places), len(b.ShortOfSpace)); n > MaxPeers {
			return fmt.Sprintf("its backup is in %d places", n)
		}
		texts = slices.Concat(texts, []string{b.Failed, b.Doubt, b.Keys}, b.Places, b.ShortOfSpace)
	}
	if f.Renewal != nil {
		texts = append(texts, f.Renewal.Failed)
	}
	if p := f.Prepared; p != nil {
		if len(p.Lacks) > MaxLacks || p.Ready != (len(p.Lacks) == 0) {
			return fmt.Sprintf("ready is %t, and it lacks %d things", p.Ready, len(p.Lacks))
		}
		texts = append(texts, p.Lacks...)
	}
	if e := f.Endpoint; e != nil {
		if e.Clients < 0 || len(e.On) > MaxEndpointMembers {
			return fmt.Sprintf("its endpoint has %d clients, on %d members", e.Clients, len(e.On))
		}
		texts = append(append(texts, e.Reads, e.Writes, e.Error, e.Handshake), e.On...)
	}
	for _, p := range f.Paths {
		if p.Since < 0 || p.Since > now+Slack {
			return fmt.Sprintf("a path since %d", p.Since)
		}
		texts = append(texts, p.Peer, p.Via)
	}
	for _, p := range f.Probes {
		if !(p.Seconds >= 0) || math.IsInf(p.Seconds, 0) {
			return fmt.Sprintf("probe %.40q took %v s", p.Name, p.Seconds)
		}
		texts = append(texts, p.Name, p.Error)
	}
	for _, t := range texts {
		if len(t) > 2*MaxText {
			return fmt.Sprintf("a text of %d bytes", len(t))
		}
	}
	return ""
}

// SettingsProblem says why a host's settings cannot be true, or returns "".
func SettingsProblem(f *fitness.SettingsFacts) string {
	if f == nil {
		return ""
	}
	texts := slices.Concat(f.Pending, f.Problems)
	for _, values := range []map[string]string{f.Fleet, f.Own, f.Granted} {
		texts = slices.AppendSeq(slices.AppendSeq(texts, maps.Keys(values)), maps.Values(values))
	}
	if len(texts) > maxSettingsTexts || slices.ContainsFunc(texts, func(t string) bool { return len(t) > MaxSettingsText }) {
		return "its settings are too many or too long"
	}
	return ""
}
