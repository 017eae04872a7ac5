package memtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// problemCase is an operation in which one host gets a problem that nobody repairs.
type problemCase struct {
	name, host, code string
	begin            func(s *Sim)
	disturb          func(s *Sim) // called in each round with an open operation; may be nil
	voters           string       // at the end, if the problem is there from the start
}

// undoAfterStepDown asks for an undo once the outgoing server is etcd-only.
func undoAfterStepDown(s *Sim) {
	if s.Host("h3").runs == fitness.EtcdOnly && !s.check.undoRequested[s.Lease.Open.ID] {
		s.requestUndo()
	}
}

// undoAtFour asks for an undo once the new voter serves.
func undoAtFour(s *Sim) {
	if s.servesAPI(s.Host("h4")) && !s.check.undoRequested[s.Lease.Open.ID] {
		s.requestUndo()
		s.pause()
	}
}

// loseFirstRestart lets the first order to restart a server fail.
func loseFirstRestart(s *Sim) {
	s.useK3s()

	lost := false
	for _, p := range s.Controllers {
		p.fate = func(bool) fate {
			restarts := p.Last.Step != nil && p.Last.Step.Verb == membership.Regrade
			isJournaled := s.Lease.Open != nil && s.Lease.Open.Called.Equal(s.Now)
			if lost || !restarts || !isJournaled {
				return fateDone
			}
			lost = true
			return fateFails
		}
	}
}

var problemCases = []problemCase{
	{"outgoing", "h3", distro.TokenWrong, (*Sim).useK3s, nil, "[h1 h2 h4]"},
	{"outgoing after a lost order", "h3", distro.TokenWrong, loseFirstRestart, nil, "[h1 h2 h4]"},
	{"outgoing that is no agent either", "h3", distro.ServerGone, (*Sim).useK3s, nil, "[h1 h2 h3]"},
	{"outgoing in an undo", "h3", distro.TokenWrong, (*Sim).useK3s, undoAfterStepDown, "[h1 h2 h4]"},
	{"incoming", "h4", distro.ServerGone, (*Sim).useK3s, nil, "[h1 h2 h5]"},
	{"incoming that crashes", "h4", distro.K3sCrashing, (*Sim).useK3s, nil, "[h1 h2 h5]"},
	{"incoming in an undo", "h4", distro.TokenWrong, (*Sim).useK3s, undoAtFour, "[h1 h2 h5]"},
	{"incoming in an undo, after a lost order", "h4", distro.TokenWrong, loseFirstRestart, undoAtFour, "[h1 h2 h5]"},
	{"step down", "h3", distro.TokenWrong, regrading[0].begin, nil, ""},
	{"step down in an undo", "h3", distro.TokenWrong, regrading[0].begin, undoAfterStepDown, ""},
	{"step up", "h3", distro.TokenWrong, regrading[1].begin, nil, "[h1 h2 h3]"},
}

// The problem appears before the plan, or in any round after it. The checker forbids each restart and each join.
// The operation still has to end, and every voter has to run.
func TestEveryRoundWithAServerThatWouldNotStart(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 6
	}

	for _, tc := range problemCases {
		t.Run(tc.name, func(t *testing.T) {
			for round := 0; round < 36; round += stride {
				tc.run(t, round)
			}
		})
	}
}

// run lets the problem appear in the given round.
func (tc problemCase) run(t *testing.T, appears int) {
	s := newSim(1, 3, 2)
	fail := func(what any) { t.Fatalf("from round %d on, broken: %v\n%s", appears, what, s.Trace(60)) }
	defer func() {
		if r := recover(); r != nil {
			fail(r)
		}
	}()

	tc.begin(s)
	for round := range 100 {
		if round == appears {
			s.setProblem(s.Host(tc.host), tc.code)
		}
		if tc.disturb != nil && s.Lease.Open != nil {
			tc.disturb(s)
		}
		s.runRound()

		if s.swapWaitsForRepair() {
			fail("the swap waits for a repair, although a removal needs no restart")
		}
		if round >= appears && len(s.History) > 0 && s.Lease.Open == nil {
			break
		}
	}

	if s.Lease.Open != nil {
		fail("the operation does not end")
	}

	var voters []string
	for _, m := range s.Voters() {
		if !s.Host(m.Host).Running {
			fail(m.Host + " is down")
		}
		voters = append(voters, m.Host)
	}
	slices.Sort(voters)
	if appears == 0 && tc.voters != "" && fmt.Sprint(voters) != tc.voters {
		fail(fmt.Sprintf("the voters are %v, want %s", voters, tc.voters))
	}
}

// swapWaitsForRepair reports whether a server that would not start delays the open swap, or its undo.
func (s *Sim) swapWaitsForRepair() bool {
	d, led := s.lastDecision()
	isSwap := led && d.Operation != nil && d.Operation.Change() == membership.Swap
	return isSwap && strings.Contains(d.String(), string(membership.StartWouldFail))
}

// Without this, the simulation could pass although its problems are harmless.
func TestServerThatWouldNotStartStaysDown(t *testing.T) {
	s := newSim(1, 3, 2)
	s.useK3s()
	h := s.Host("h1")

	s.setProblem(h, distro.TokenWrong)
	s.runRound()
	if !h.Running {
		t.Error("the problem has stopped a running server")
	}

	h.Running = false
	s.runRound()
	if h.Running {
		t.Error("the server has started with its problem")
	}

	s.repairProblems()
	s.runRound()
	if !h.Running {
		t.Error("the server stays down after its repair")
	}
}
