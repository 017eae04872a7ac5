// Package procedure runs a root command as a list of named steps. It gives each such command one lock, a
// journal, progress, a list for --dry-run, and a way to continue after a crash.
//
// A command describes itself, and changes nothing while it does:
//
//	p := procedure.Procedure{
//		Name: "rename", Resume: advice.Sudo("suffrage rename %s", to),
//		Journal: unfinished.Journal(s), Progress: progress, Data: &state,
//		Steps: []procedure.Step{
//			{Name: "stop", Title: "stop the agent", Do: stopAgent, Always: true},
//			{Name: "settings", Title: "write the settings", Do: writeSettings, Done: hasNewName},
//			{Name: "announce", Title: "tell the other hosts", Do: announce},
//		},
//	}
//
// Its Prepare calls Journal.Load to learn of an interrupted run, and List for the preview. Its commit calls Run.
// Its test calls proceduretest.KillAtEveryStep.
//
// A step is done when the host shows it, so give it a Done where you can. The journal decides only for the other
// steps. A crash can come between a step and its entry in the journal, so every step must be safe to repeat until
// the next one begins.
package procedure
