package membership

import (
	"slices"

	"suffrage/fitness"
)

// LevelFigures returns a level of each kind for the disk, and one for memory. No two have the same values.
func LevelFigures() []Datum {
	return slices.Concat(
		level{0.001, 0.002}.figures(incomingLevel, fitness.WALFsync),
		level{0.03, 0.04}.figures(outgoingLevel, fitness.WALFsync),
		level{0.05, 0.06}.figures(setbackLevel, fitness.WALFsync),
		level{0.07, 0.08}.figures(undoneLevel, fitness.WALFsync),
		level{badness(fitness.Memory, 2<<30), badness(fitness.Memory, 1<<30)}.figures(incomingLevel, fitness.Memory))
}
