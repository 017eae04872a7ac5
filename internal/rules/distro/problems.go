package distro

// The codes of a fitness.K3sProblem. They never change.
const (
	// K3sCrashing: K3s's server or agent exits again and again.
	K3sCrashing = "k3s-crashing"
	// K3sMissing: K3s was uninstalled.
	K3sMissing = "k3s-missing"
	// K3sUnprepared: K3s is installed, but the folders in which Suffrage writes are gone, as after a reinstallation.
	K3sUnprepared = "k3s-unprepared"
	// K3sOff: K3s's unit is stopped, and systemd will not start it.
	K3sOff = "k3s-off"
	// K3sReset: K3s's own reset has made this server the only member, and it has not started since.
	K3sReset = "k3s-reset"
	// DiskMissing: a disk with K3s's data is not mounted.
	DiskMissing = "disk-missing"
	// DataMoved: K3s's settings name another data directory than Suffrage's.
	DataMoved = "data-moved"
	// MarkerMissing: K3s runs in the unit that Suffrage wrote, and that lacks its marker.
	MarkerMissing = "marker-missing"
	// UnitCondition: only one of K3s's two units has a condition of the owner's, or the other role's unit lacks its marker
	// or differs from the owner's. So the role may be unable to change.
	UnitCondition = "unit-condition"
	// UnitDiffers: K3s runs in the unit that Suffrage wrote, or in one that has replaced it, and that differs from the
	// owner's. It is only a warning.
	UnitDiffers = "unit-differs"
	// VariablesIgnored: a file of variables has the name of the unit that Suffrage wrote, and that unit does not read it.
	VariablesIgnored = "variables-ignored"
	// RestartPending: K3s's program is newer than the K3s that runs.
	RestartPending = "restart-pending"
	// CarriedMissing: files with carried settings were deleted, and could not be restored.
	CarriedMissing = "carried-missing"
	// TokenWrong: the token of the server's next start does not open its datastore.
	TokenWrong = "token-wrong"
	// TokenIgnored: the owner's changed token is not used, because it does not open the datastore.
	TokenIgnored = "token-ignored"
	// ServerIgnored: the owner's changed server is not used, because it names a former voter.
	ServerIgnored = "server-ignored"
	// ServerGone: an agent, or a server without a datastore, has to join at a former voter, and Suffrage cannot override that.
	ServerGone = "server-gone"
)
