package membership

// The tests of package rollout are in this directory, because they need the made-up fleet.

type Fleet = fleet

var (
	NewFleet      = newFleet
	NewFragmented = newFragmented
	TestNow       = testNow
)

func (f *fleet) In() *Inputs                { return &f.in }
func (f *fleet) Inputs() Inputs             { return f.inputs() }
func (f *fleet) Host(name string) *Host     { return f.host(name) }
func (f *fleet) Member(host string) *Member { return f.member(host) }
func (f *fleet) Apply(line string) error    { return f.apply(line) }
