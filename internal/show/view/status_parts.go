package view

import (
	"io"
	"slices"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// This file has the parts of the status that top arranges around its own table.

// PrintOverview writes whether etcd serves, who decides, and what is under way.
func (s Status) PrintOverview(w io.Writer, now time.Time) {
	s.printService(w, now)
	s.printController(w, now)
	s.printWriteTime(w)
	printLeaderMove(w, s.Decision, now, s.Mode != membership.DryRun)
	s.printRequest(w, now)
}

// HostRow returns a host's name, role, mark and verdict, and the verdict's age.
func (s Status) HostRow(h HostStatus, now time.Time) []string {
	return []string{h.Host, roleWithGrade(h.Role, h.Grade), s.mark(h), s.state(h), s.since(h, now)}
}

// PrintFindings writes the decision, the warnings, and why hosts are not fit.
func (s Status) PrintFindings(w io.Writer, now time.Time) {
	s.printDecision(w, now)
	s.printWarnings(w)
	s.Findings = slices.DeleteFunc(slices.Clone(s.Findings), diagnosis.IsSlowness) // the table shows those
	s.printReasons(w)
}

// PrintPlanPage writes a pause, the owner's request, and the decision with its steps and warnings.
func PrintPlanPage(w io.Writer, l fleet.State, now time.Time) {
	PrintPause(w, l.Inputs.Policy.Paused, now)
	Status{Request: l.Inputs.Request}.printRequest(w, now)
	PrintDecision(w, l.Decision, now)
}
