// Package causetest holds findings against a known fault. The lab that records the evidence and the test that replays it share this rule.
package causetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"suffrage/internal/rules/cause"
)

// Cell is the evidence that the host From has gathered while the host Sick had a fault. Sick is empty for a healthy cluster.
type Cell struct {
	Sick     string         `json:"sick"`
	Cause    cause.Cause    `json:"cause"`
	From     string         `json:"from"`
	Evidence cause.Evidence `json:"evidence"`
}

// Check wants the cause from the sick host. A healthy host may instead send the owner to the sick one. No finding may be wrong.
func (c Cell) Check() error {
	found := cause.Find(c.Evidence)
	if len(found) == 0 && c.Sick != "" {
		return errors.New("nothing was found")
	}
	for _, f := range found {
		names := f.Host == c.Sick && f.Cause == c.Cause
		points := f.Cause == cause.Unknown && c.From != c.Sick && slices.Equal(f.LookAt, []string{c.Sick})
		if !names && !points {
			return fmt.Errorf("wrong finding: %s %s", f.Summary, f.Evidence)
		}
	}
	return nil
}

// Save writes the cell as one line of JSON.
func (c Cell) Save(file string) error {
	line, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(line, '\n'), 0o644)
}
