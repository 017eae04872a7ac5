package control

import (
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// LimitHistory has the owner's limits, and those that counted before them.
type LimitHistory struct {
	Present fitness.Limits `json:"present"`
	Former  []FormerLimits `json:"former,omitempty"`
}

// FormerLimits counted until the owner changed them.
type FormerLimits struct {
	Limits fitness.Limits `json:"limits"`
	Until  time.Time      `json:"until"`
}

// limitHistory returns the limits for one round.
func (g *Gatherer) limitHistory() LimitHistory {
	if g.Limits == nil {
		return LimitHistory{Present: g.Policy.Limits}
	}
	return g.Limits()
}

// withReportedTimeout returns the limits with the election timeout that the voters report. If they differ,
// the shortest one counts, because it calls an election first.
func (g *Gatherer) withReportedTimeout(l fitness.Limits, v membership.View) fitness.Limits {
	shortest := fitness.Duration(0)
	for _, m := range v.Voters() {
		cache := g.reports[m.Host]
		if cache == nil || cache.report.Facts.Member == nil {
			continue
		}
		e := cache.report.Facts.Member.ElectionTimeout
		if e == 0 && g.Policy.Distro().Embedded { // K3s's voters report one only if etcd-arg sets it
			e = l.ElectionTimeout
		}
		if e > 0 && (shortest == 0 || e < shortest) {
			shortest = e
		}
	}
	if shortest > 0 {
		l.ElectionTimeout = shortest
	}
	return l
}

// withReportedQuota returns the limits for readings. Unless the owner has set a limit for memory, that follows the quota which
// the voters report. The smallest one counts, because one full member stops all writes.
//
// The policy keeps the owner's value, because a decision has to know whether the owner has set one.
func withReportedQuota(l fitness.Limits, v membership.View) fitness.Limits {
	quota := int64(0)
	for _, m := range v.Voters() {
		if m.Quota > 0 && (quota == 0 || m.Quota < quota) {
			quota = m.Quota
		}
	}
	if quota > 0 && !hasOwnMemoryLimit(l) {
		l.StorageQuota = quota
	}
	return l
}

func hasOwnMemoryLimit(l fitness.Limits) bool {
	usual := fitness.DefaultLimits()
	return l.StorageQuota != usual.StorageQuota || l.MemoryUsedMax != usual.MemoryUsedMax
}

// limitsForReadings returns a history in which all limits follow what the voters report.
func (g *Gatherer) limitsForReadings(h LimitHistory, v membership.View) LimitHistory {
	out := LimitHistory{Present: withReportedQuota(g.withReportedTimeout(h.Present, v), v)}
	for _, f := range h.Former {
		l := g.withReportedTimeout(f.Limits, v)
		out.Former = append(out.Former, FormerLimits{withReportedQuota(l, v), f.Until})
		if !hasOwnMemoryLimit(l) && hasOwnMemoryLimit(h.Present) {
			// A voter could miss the default limit and still be fit. So nothing from before the owner's limit counts.
			l.StorageQuota, l.MemoryUsedMax = 0, 1
			out.Former = append(out.Former, FormerLimits{l, f.Until})
		}
	}
	return out
}

// of returns the limit of a signal on a host that may use memoryTotal bytes, and the former ones that differ from it.
func (h LimitHistory) of(s fitness.Signal, memoryTotal int64) (present fitness.Limit, former []fitness.FormerLimit) {
	present = h.Present.For(s, memoryTotal)
	for _, f := range h.Former {
		if limit := f.Limits.For(s, memoryTotal); limit != present {
			former = append(former, fitness.FormerLimit{Limit: limit, Until: f.Until})
		}
	}
	return present, former
}
