// Package part lets a lab test say in its first line who runs it:
//
//	func TestSwap(t *testing.T) {
//		part.In(part.HostsOperate)
//
// make systemd LABEL=HostsOperate then selects the test, and that is the command of the part hosts-operate in .ci/parts.
// A part that runs a whole suite, such as compat, needs no label.
package part

// Label is the name of a part, without its hyphens. For a stage of .ci/run it is Gate and the stage's name.
type Label int

// In labels the calling test. It does nothing when it runs: mesh-tests/labs.mk finds the call in the source, so write it in one line.
func In(first Label, more ...Label) {}

const (
	// The gate runs these for each commit, so they must be short.

	GateSwap        Label = iota // make fleet
	GateMission                  // make k3s-test
	GateHosts                    // make systemd
	GateLives                    // make life, whose one test also runs the plans of all parts
	GateLastRelease              // make upgrade-test

	// make mesh runs these, in mesh-tests/scenarios.

	MeshMeasuring // real probes
	MeshLinks     // slow or cut links, and the virtual IP
	MeshFaults    // a host or a disk fails, also during a swap

	// make systemd runs these, in mesh-tests/systemd.

	HostsUnits     // the units, their sandbox, and orders
	HostsBoot      // disks and networks that come late
	HostsFollow    // our unit follows changes to the owner's
	HostsInstall   // init, join, and firewalls
	HostsOperate   // swaps, rollouts, certificates, and backups
	HostsRecover   // lost hosts, and restores
	HostsOldVoters // voters that return after a restore
	HostsK3s       // installs and restores beside K3s's stand-in
	HostsDocker    // servers in containers
	HostsPlaybook  // an owner's playbook
	HostsLaptops   // three laptops lose their votes
	HostsHold      // writes are held while the leader moves

	// make kernel-test runs these, in mesh-tests/systemd.

	KernelShortages // too little memory or CPU
	KernelProbes    // what the probes read from the kernel
	KernelPower     // power cuts
	KernelAway      // pauses and sleep
	KernelStarved   // a starved guest, and priority over pods

	// Each of these has a target of its own.

	K3s            // make k3s-test, on the stand-in
	Package        // make package-test
	Ansible        // make ansible-test
	RealK3sAnsible // make k3s-ansible-test
	BenchLead      // make bench-lead

	// make systemd runs these with a real K3s, and without pods.

	RealK3sHosts     // an install, a restore, new addresses, and the quota
	RealK3sUnits     // our unit follows changes to the owner's
	RealK3sRecipes   // the manual's recipes
	RealK3sOldVoters // servers that return after a restore
	RealK3sBundles   // restores from a bundle

	// make k3s-test runs these with a real K3s, and without booted hosts.

	RealK3sSettings // how K3s reads its settings
	RealK3sServers  // what the stand-in imitates
	RealK3sSwaps    // swaps, regrades, and turns

	// make k3s-test runs these with a real K3s on booted hosts. mesh-tests/real-k3s.sh says which names such a test may have.

	RealK3sInstaller // K3s's installer runs after a swap
	RealK3sInstall   // a new K3s, and one in a tailnet
	RealK3sIPv6      // dual stack
	RealK3sSQLite    // cluster adopt from SQLite
	RealK3sPods      // pods during swaps, regrades, and an upgrade
	RealK3sStops     // planned stops
	RealK3sUndo      // an undone swap
	RealK3sAdopted   // cluster adopt and release
	RealK3sLostHost  // the first host is lost
	RealK3sRemoved   // removed servers return
	RealK3sUnaware   // old servers have missed a restore
	RealK3sNewNames  // a lost server's name at another address
	RealK3sRehearsal // a restore while the servers run
	RealK3sIdle      // the traffic of an idle fleet
	RealK3sLaptops   // three laptops lose their votes
	RealK3sCrashes   // observe names the cause of a crash
	RealK3sCure      // a crashing server loses its vote
	RealK3sStarved   // a starved server and a silent one lose their votes
)
