package membership

// The codes that this version gives. docs/reference/refusals.md explains each.
const (
	// About the samples.
	SamplesMissing Code = "samples-missing"
	ProbeFailing   Code = "probe-failing"
	NotHeld        Code = "not-held"
	// About the hosts that would get or lose a vote.
	Pinned          Code = "pinned"
	UnmanagedVoter  Code = "unmanaged-voter"
	NoCandidate     Code = "no-candidate"
	NotQualified    Code = "not-qualified"
	ManyUnfit       Code = "many-unfit"
	DiskSpace       Code = "disk-space"
	CooldownRunning Code = "cooldown"
	SnapshotDue     Code = "snapshot-due"
	OnlyController  Code = "only-controller"
	HostNotReady    Code = "host-not-ready"
	SharedMachine   Code = "shared-machine"
	UpgradePlan     Code = "upgrade-plan"
	// About grades.
	GradeNotFull   Code = "grade-not-full"
	NoTolerance    Code = "no-tolerance"
	NoRemovalActor Code = "no-removal-actor"
	// StartWouldFail: a running K3s server would not start again.
	StartWouldFail Code = "start-would-fail"
	// About what the owner asked for.
	NoGrades Code = "no-grades"
	// ExternalEtcd: somebody else runs etcd.
	ExternalEtcd Code = "external-etcd"
	NotAVoter    Code = "not-a-voter"
	RequestOld   Code = "request-old"
	NotDead      Code = "not-dead"
	// About the cluster.
	MembershipUnknown   Code = "membership-unknown"
	ClusterReplaced     Code = "cluster-replaced"
	ManyClusters        Code = "many-clusters"
	NoLeader            Code = "no-leader"
	VoterNotResponding  Code = "voter-not-responding"
	VoterDown           Code = "voter-down"
	VoterUnhealthy      Code = "voter-unhealthy"
	VoterLagging        Code = "voter-lagging"
	PairUnreachable     Code = "pair-unreachable"
	MembershipDisagrees Code = "membership-disagrees"
	UnstartedMember     Code = "unstarted-member"
	LearnerPresent      Code = "learner-present"
	ExtraVoter          Code = "extra-voter"
	EvenTarget          Code = "even-target"
	BelowTarget         Code = "below-target"
	BelowMinimum        Code = "below-minimum"
	AtCeiling           Code = "at-ceiling"
	TooManyVoters       Code = "too-many-voters"
	AlarmRaised         Code = "alarm"
	DatabaseFull        Code = "database-full"
	DataDiffers         Code = "data-differs"
	DataUncompared      Code = "data-uncompared"
	DowngradeOpen       Code = "downgrade-open"
	UnsafeVersion       Code = "unsafe-version"
	VersionSkew         Code = "version-skew"
	OlderVersion        Code = "older-version"
	MemberUnmapped      Code = "member-unmapped"
	IdentityMismatch    Code = "identity-mismatch"
	ForeignController   Code = "foreign-controller"
	LeaseHeld           Code = "lease-held"
	NodeDeleted         Code = "node-deleted"
	// ReplacingCA: the fleet's certificate authority is being replaced.
	ReplacingCA Code = "replacing-ca"
	// About the leader.
	LeaderRests     Code = "leader-rests"
	LeaderMovedBack Code = "leader-moved-back"
	// About hosts that go into maintenance.
	DownOnPurpose Code = "down-on-purpose"
	OperationOpen Code = "operation-open"
	// VoterUnsteady: a voter has crashed lately, so no other one may stop.
	VoterUnsteady Code = "voter-unsteady"
	// About an operation.
	Paused                Code = "paused"
	Quarantine            Code = "quarantine"
	Futile                Code = "futile"
	MembershipChanged     Code = "membership-changed"
	DrainFailed           Code = "drain-failed"
	SnapshotFailed        Code = "snapshot-failed"
	NewVoterNotResponding Code = "new-voter-not-responding"
	NewVoterUnfit         Code = "new-voter-unfit"
	LeaderNotMoved        Code = "leader-not-moved"
	FenceNotProven        Code = "fence-not-proven"
	OrderFailing          Code = "order-failing"
	GradeNotProven        Code = "grade-not-proven"
	RemovalRefused        Code = "removal-refused"
	StaleRemoval          Code = "stale-removal"
	DatastorePresent      Code = "datastore-present"
)

// AboutWindows reports whether a refusal only says that there are not enough samples yet. Then
// nothing is wrong, and waiting is enough.
func (c Code) AboutWindows() bool { return c == SamplesMissing || c == NotHeld }
