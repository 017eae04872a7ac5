package membership

import "suffrage/fitness"

// An operation stores the voters' worst fsync among its figures, because round trips do not show that a slow disk has
// left.
const (
	fsyncBeforeFigure = goalPrefix + "fsync_before"
	fsyncAfterFigure  = goalPrefix + "fsync_after"
)

// WorstFsync returns the worst p99 of the voters' fsyncs before and after the operation, in seconds. Each is nil if it
// was not recorded.
func (o Operation) WorstFsync() (before, after *fitness.Figure) {
	for _, d := range o.Figures {
		switch d.Name {
		case fsyncBeforeFigure:
			before = &d.Value
		case fsyncAfterFigure:
			after = &d.Value
		}
	}
	return before, after
}

// worstFsyncFigures returns the worst p99 of the voters' fsyncs under a name, or nothing if a disk was not measured.
func (a *assessment) worstFsyncFigures(name string) []Datum {
	var worst fitness.Figure
	for _, v := range a.voters {
		switch r := a.reading(v, fitness.WALFsync); {
		case r.Band != fitness.Unknown:
			worst = max(worst, r.Figure)
		case r.Record != nil: // its window may fill a little later than those of the round trips
			worst = max(worst, r.Record.Recent)
		default:
			return nil
		}
	}
	return []Datum{{Name: name, Value: worst, Unit: "s"}}
}
