package crashloop

import (
	"context"
	"time"

	"suffrage/internal/host/journal"
	"suffrage/internal/rules/incident"
)

// causeTime is how long before an exit the log can show its cause.
const causeTime = 2 * time.Minute

// ExplainExit returns what K3s's log says about its newest exit after a time, or the zero value. It may run beside Problems.
func (w *Watcher) ExplainExit(ctx context.Context, since time.Time) incident.Incident {
	limited, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()

	settings, err := w.readSettings(limited)
	if err != nil { // their secrets could not be removed
		return incident.Incident{}
	}

	if w.Journal != nil {
		return newestExit(w.Journal(ctx, journal.Query{Unit: w.Name, Since: since.Add(-causeTime), Hide: settings.RedactSecrets}), since)
	}

	log, err := w.Unit.Log(limited, since)
	if err != nil {
		return incident.Incident{}
	}

	past := incident.ReadText(incident.Options{Unit: w.Name, Now: time.Now(), Hide: settings.RedactSecrets}, log)

	// A container keeps only the last errors, and not their times.
	exit := newestExit(past, since)
	exit.Time, exit.Until = time.Time{}, time.Time{}
	return exit
}

// ReadJournal reads the unit's journal from a time on, or for two days if that is zero. It may run beside Problems.
func (w *Watcher) ReadJournal(ctx context.Context, since time.Time) incident.Past {
	limited, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()

	hide := func(string) string { return "[not shown, because K3s's settings cannot be read]" }
	if settings, err := w.readSettings(limited); err == nil {
		hide = settings.RedactSecrets
	}
	return w.Journal(ctx, journal.Query{Unit: w.Name, Since: since, Hide: hide})
}

func newestExit(past incident.Past, since time.Time) (newest incident.Incident) {
	for _, i := range past.Incidents {
		if i.Kind == incident.Exit && i.Until.After(since) {
			newest, since = i, i.Until
		}
	}
	return newest
}
