package additions

import (
	"slices"
	"testing"
)

// tokenCase is one run of Compute. K3s's own copy has the token "first".
type tokenCase struct {
	why  string
	role Role
	// owner is in config.yaml, or in a token-file of this source if that is not File. earlier is the one in the Record.
	owner, earlier string
	source         Source
	// opens is the token of the datastore. It is empty if that was not read.
	opens string
	// present is the place of Suffrage's token, which is the carried one "first".
	present Place
	change  func(*Inputs)

	place    Place
	file     string
	problems []Problem
}

func (tt tokenCase) inputs(t *testing.T) Inputs {
	in := newVoter(t).Inputs
	in.Role, in.ReadsEnvironment, in.Owner = tt.role, true, Settings{}

	token := func(password string) Token {
		return Token{Password: password, Opens: password != "" && password == tt.opens}
	}
	in.Tokens = &Tokens{Owner: token(tt.owner), Own: token("first"), OwnFile: "/own", Tried: tt.opens != ""}

	switch {
	case tt.source > File:
		in.Owner["token-file"] = []Value{{Text: "/owners", Source: tt.source}}
	case tt.owner != "":
		in.Owner["token"] = []Value{{Text: tt.owner, Source: File}}
	}

	if tt.present != "" {
		in.Present, in.Tokens.Present = List{{Flag: "token-file", Values: []string{"/carried"}, Place: tt.present}}, token("first")
		in.Record.Token = digest(tt.earlier)
	}
	if tt.change != nil {
		tt.change(&in)
	}
	return in
}

func TestToken(t *testing.T) {
	wasPromoted := func(in *Inputs) {
		in.Present = append(in.Present, Addition{Flag: "cluster-init", Values: []string{"false"}, Place: DropIn})
		in.Record.Token = digest("agent")
	}
	ignored, wrong := []Problem{TokenIgnored}, []Problem{TokenWrong}

	for _, tt := range []tokenCase{
		{why: "a gap gets K3s's own copy", role: Voter, opens: "first", place: Environment, file: "/own"},
		{why: "but no new file on a voter", role: Voter, change: func(in *Inputs) { in.ReadsEnvironment = false }},
		{why: "a joining server needs that file", role: Joining, change: func(in *Inputs) { in.ReadsEnvironment = false },
			place: DropIn, file: "/own"},
		{why: "a leave keeps the gap", role: Voter, present: Environment, change: func(in *Inputs) { in.Request.Leave = true }},
		{why: "the owner's token works", role: Voter, owner: "first", opens: "first"},
		{why: "the owner's own server keeps a wrong one", role: Voter, owner: "old", opens: "first", problems: wrong},
		{why: "no token opens", role: Voter, present: Environment, opens: "new", place: Environment, file: "/own", problems: wrong},

		{why: "the agents' token is overridden", role: Voter, owner: "agent", earlier: "agent", present: Carried, opens: "first",
			place: Carried, file: "/own"},
		{why: "a joining server uses the carried one", role: Joining, owner: "agent", earlier: "agent", present: Carried,
			place: Carried, file: "/carried"},
		{why: "a rotated token wins", role: Voter, owner: "new", earlier: "agent", present: Carried, opens: "new"},
		{why: "a mistyped one does not", role: Voter, owner: "nwe", earlier: "agent", present: Carried, opens: "first",
			place: Environment, file: "/own", problems: ignored},
		{why: "a stopped etcd may have missed the rotation", role: Voter, owner: "new", present: Environment, opens: "first",
			change: func(in *Inputs) { in.Tokens.MayBeBehind = true }, place: Environment, file: "/own", problems: []Problem{TokenWaits}},
		{why: "a voter waits for a try", role: Voter, owner: "new", earlier: "agent", present: Carried, place: Environment, file: "/own"},
		{why: "a joining server lets K3s try", role: Joining, owner: "new", earlier: "agent", present: Carried},
		{why: "unless it was rejected", role: Joining, owner: "nwe", earlier: "agent", present: Carried,
			change: func(in *Inputs) { in.Record.Rejected = digest("nwe") }, place: Environment, file: "/carried", problems: ignored},
		{why: "unreadable tokens change nothing", role: Voter, owner: "agent", earlier: "agent", present: Carried,
			change: func(in *Inputs) { in.Tokens = nil }, place: Carried, file: "/carried"},

		{why: "the agents' token returns", role: Voter, owner: "agent", opens: "first", change: wasPromoted, place: DropIn, file: "/own"},
		{why: "a wrong one follows a working one", role: Voter, owner: "nwe", opens: "first", change: wasPromoted,
			place: Environment, file: "/own", problems: ignored},

		{why: "a flag wins", role: Voter, owner: "old", source: CommandLine, present: Carried, opens: "first", problems: wrong},
		{why: "so does a later drop-in", role: Voter, owner: "old", source: LateFile, present: DropIn, opens: "first", problems: wrong},
		{why: "an agent keeps its own", role: Agent, owner: "agent", present: DropIn},
		{why: "an order keeps all", role: Undecided, owner: "new", present: Carried, place: Carried, file: "/carried"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			r := Compute(tt.inputs(t))
			got, file := r.Additions.Find("token-file")
			if got.Place != tt.place || file != tt.file || !slices.Equal(r.Problems, tt.problems) {
				t.Errorf("got %q in %q with the problems %v", file, got.Place, r.Problems)
			}
		})
	}
}
