package membership

import "suffrage/fitness"

// WorstFsync returns the worst p99 of the voters' fsyncs before and after the operation, in seconds. Each is nil if it
// was not recorded.
func (o Operation) WorstFsync() (before, after *fitness.Figure) {
	f := o.facts()
	return f.fsyncBefore, f.fsyncAfter
}

// worstFsync returns the worst p99 of the voters' fsyncs, or nil if a disk was not measured.
func (a *assessment) worstFsync() *fitness.Figure {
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
	return &worst
}
