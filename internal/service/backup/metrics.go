package backup

import (
	"cmp"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
)

// RegisterMetrics exports a host's facts, which may be nil.
func RegisterMetrics(r prometheus.Registerer, facts func() *fitness.BackupFacts) error {
	gauge := func(name, help string, value func(*fitness.BackupFacts) float64) error {
		return r.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return value(cmp.Or(facts(), &fitness.BackupFacts{}))
		}))
	}
	return errors.Join(
		gauge("suffrage_backup_proven_timestamp_seconds", "When this host last proved a backup, Unix time; 0 if never. If the fleet's newest is older than 9 days, run suffrage snapshot backup on a voter.",
			func(f *fitness.BackupFacts) float64 { return float64(f.Proven / 1e6) }),
		gauge("suffrage_backup_sent_timestamp_seconds", "When this host saved the newest snapshot that has a copy elsewhere, Unix time; 0 if never. Later writes are in no backup of this host.",
			func(f *fitness.BackupFacts) float64 { return float64(f.Sent / 1e6) }),
		gauge("suffrage_backup_failing", "1 while this host's newest scheduled snapshot, copy or proof has failed. suffrage status shows why.",
			func(f *fitness.BackupFacts) float64 { return float64(min(1, len(f.Failed))) }))
}
