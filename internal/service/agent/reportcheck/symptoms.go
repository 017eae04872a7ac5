package reportcheck

import (
	"slices"

	"suffrage/fitness"
)

// The limits of symptoms are well above what agents report, so that later ones can report more.
const (
	maxSymptoms     = 64
	maxSymptomCount = 1 << 20
)

// arePossible reports whether symptoms are within their ranges.
func arePossible(s fitness.Symptoms) bool {
	if len(s.Stalls) > maxSymptoms || len(s.Losses) > maxSymptoms {
		return false
	}
	l := s.Load
	shares := []float64{s.Paused, l.CPU, l.Memory, l.IO, l.Busy, l.Queued, l.MemoryUsed, l.Steal, l.Throttled, l.SwapIns / (1 << 30)}
	shares = append(shares, l.MajorFaults/(1<<30), float64(l.MemoryLimit)/(1<<60))
	counts, times := []int{s.Restarts, l.OOMKills, l.LimitKills}, []fitness.Duration{s.Span, s.Hung, s.LongestPause, s.Leaderless}
	for _, x := range s.Stalls {
		if !x.Signal.Spec().Disk {
			return false
		}
		counts, times = append(counts, x.Count), append(times, x.Over)
	}
	for _, x := range s.Losses {
		if !IsPrintable(x.Peer, MaxText) {
			return false
		}
		counts = append(counts, x.Sent, x.Lost, x.LargeLost)
	}
	return slices.Min(shares) >= 0 && slices.Max(shares) <= 1 && slices.Min(counts) >= 0 && slices.Max(counts) <= maxSymptomCount &&
		slices.Min(times) >= 0 && s.Span.Std() <= fitness.SeriesSize*MaxPeriod
}
