package life

import (
	"slices"
	"strings"
)

// kind is one kind of step.
type kind struct {
	// usage is its name and its slots. A slot is VOTER, STANDBY, SPARE, HOST, or words|to|choose|from.
	usage string
	// commands are those of suffrage that it types.
	commands string
	// reports is about how often its command reports. Zero: it cannot be interrupted.
	reports int
	traits  trait
	// only is what the set-up must have.
	only feature
	// needs says when it can be drawn, beyond having hosts for its slots. effect changes the model. Both may be nil.
	needs  func(model) bool
	effect func(m *model, args []string)
	run    func(*life, args)
}

type trait int

const (
	major       trait = 1 << iota // it changes members or keys, so it is drawn more often
	beside                        // it may run beside another step
	alone                         // no other step runs beside it
	whileAway                     // it may be drawn while a host is switched off
	fault                         // it takes a host away. Beside a command that may cost the quorum
	outage                        // it stops all writes by itself
	switchesOff                   // its host stays off after it
	scheduled                     // the drawing places it by a rule, and not at random
	labOnly                       // it needs the lab program's clock or its scripted samples
	unreleased                    // the last release lacks what it tests
	neverDrawn                    // it ends or founds a fleet, so only a written plan has it
	keepsRoles                    // no vote may move in it
)

// kinds are the owner's steps, K3s's own procedures, and what happens to a fleet. init fills the table, because its
// steps refer to it.
var kinds []kind

func init() {
	kinds = []kind{
		{usage: "mode dry-run|lead|active", commands: "mode", traits: whileAway, run: (*life).setMode},
		{usage: "pause", commands: "pause, resume", traits: beside | whileAway, run: (*life).pause},
		{usage: "mark eligible|ineligible|pin|unpin|witness|unwitness HOST", traits: beside | whileAway, run: (*life).mark,
			commands: "host eligible, host ineligible, host pin, host unpin, host witness, host unwitness"},
		{usage: "api eligible|ineligible|pin|unpin HOST", traits: whileAway, only: native, run: (*life).markByAPI},
		{usage: "lead VOTER", commands: "lead", traits: beside, run: (*life).lead},
		{usage: "swap VOTER STANDBY", commands: "swap", reports: 6, traits: major, run: (*life).swap},
		{usage: "retry VOTER STANDBY", commands: "operations retry", reports: 6, traits: major, run: (*life).retry},
		{usage: "undo VOTER STANDBY dry-run|active", commands: "operations undo", traits: major, run: (*life).undo},
		{usage: "grow", commands: "target", reports: 6, traits: major, run: (*life).grow,
			needs:  func(m model) bool { return m.voters == 3 && m.standbys >= 2 },
			effect: func(m *model, _ []string) { m.voters, m.standbys = 5, m.standbys-2 }},
		{usage: "shrink", commands: "target", reports: 4, traits: major, run: (*life).shrink,
			needs:  func(m model) bool { return m.voters == 5 },
			effect: func(m *model, _ []string) { m.voters, m.standbys = 3, m.standbys+2 }},
		{usage: "keep-snapshots 7|9|default", commands: "config set, config unset", reports: 4, run: (*life).keepSnapshots},
		{usage: "rollout restart|reboot|run", commands: "rollout restart, rollout reboot, rollout run", reports: 4, only: native, run: (*life).rollout},
		{usage: "stop-rollout", commands: "rollout stop", run: (*life).stopRollout},
		{usage: "pause-rollout", commands: "pause, resume", run: (*life).pauseRollout},
		{usage: "client", commands: "client add, client remove", only: ownEtcd, run: (*life).addAndRemoveClient},
		{usage: "regrade VOTER", commands: "regrade", reports: 3, traits: major, only: embedded, run: (*life).regrade},
		{usage: "import-s3 VOTER", commands: "snapshot import-s3", only: embedded, run: (*life).importS3},
		{usage: "adopt", commands: "cluster adopt, cluster release", traits: outage, only: realK3s, run: (*life).adoptAndRelease},
		{usage: "readdress HOST", commands: "cluster readdress", reports: 2, traits: major | alone, only: native, run: (*life).readdress},
		{usage: "defrag", commands: "db defrag", reports: 4, run: (*life).defrag},
		{usage: "maintain HOST", commands: "host down, host up", reports: 1, traits: beside | whileAway, run: (*life).maintain},
		{usage: "host-reboot HOST", commands: "host reboot", reports: 2, traits: whileAway, only: native, run: (*life).hostReboot},
		{usage: "backup", commands: "snapshot backup", reports: 1, traits: beside | whileAway, run: (*life).backup},
		{usage: "join SPARE", commands: "host invite, join", reports: 3, traits: major | whileAway, run: (*life).joinSpare, effect: addStandby},
		{usage: "admit SPARE", commands: "host admit", traits: major, run: (*life).admit, effect: addStandby},
		{usage: "cancel SPARE", commands: "host cancel", traits: whileAway, run: (*life).cancelInvitation},
		{usage: "remove STANDBY", commands: "host remove", reports: 5, traits: major | whileAway, run: (*life).remove, effect: dropStandby},
		{usage: "leave STANDBY", commands: "leave", reports: 1, only: native, run: (*life).leave, effect: dropStandby},
		{usage: "replace-ca", commands: "authority replace", reports: 6, traits: major | beside | whileAway, run: (*life).replaceCA},
		{usage: "take-ca VOTER", commands: "authority take", reports: 1, traits: beside | whileAway, run: (*life).takeCA},
		{usage: "copy-ca", commands: "authority copies", traits: beside, run: (*life).copyCA},
		{usage: "remove-dead VOTER", commands: "remove-dead", reports: 3, traits: major | alone, run: (*life).removeDead},
		{usage: "replace VOTER returns|reinstalled", commands: "host replace", reports: 5, traits: major | alone, run: (*life).replace},
		{usage: "replace-holder", commands: "host replace", traits: major | alone, run: (*life).replaceHolder},
		{usage: "reset-ca", commands: "authority reset", reports: 2, traits: major | alone | outage, run: (*life).resetCA},
		{usage: "reset VOTER return|return-unseen|reinstalled", commands: "cluster reset", reports: 4, traits: major | alone | outage, run: (*life).reset,
			effect: func(m *model, args []string) {
				if args[1] == "reinstalled" {
					keepThreeHosts(m, nil)
				}
			}},
		{usage: "restore", commands: "init, snapshot save, snapshot key", reports: 4, traits: major | alone | outage, run: (*life).restore, effect: keepThreeHosts},
		{usage: "restore-backup", commands: "init", traits: major | outage, only: embedded | native, run: (*life).restoreBackup,
			effect: keepThreeHosts},
		{usage: "restore-by-manual", commands: "init", traits: outage | neverDrawn, only: custom, run: (*life).restoreByManual},
		{usage: "upgrade", commands: "rollout restart", reports: 4, traits: scheduled, run: (*life).upgrade},

		{usage: "k3s-rotate-token VOTER", traits: major, only: embedded | native, run: (*life).rotateToken},
		{usage: "k3s-rotate-ca VOTER", traits: major, only: embedded | native, run: (*life).rotateK3sCA},
		{usage: "k3s-rotate-certificates VOTER", only: embedded | native, run: (*life).rotateK3sCertificates},
		{usage: "k3s-reset VOTER same-url|new-url", traits: major | outage, only: embedded | native, run: (*life).resetK3s},
		{usage: "k3s-delete-node VOTER paused|unpaused", traits: major | keepsRoles, only: embedded | native,
			run: (*life).deleteNode},
		{usage: "k3s-setting", only: embedded | native, run: (*life).changeK3sSetting},
		{usage: "k3s-cluster-reset VOTER paused|unpaused", traits: major | outage | keepsRoles, only: installer,
			run: (*life).resetK3sMembers},
		{usage: "k3s-restore-anew VOTER", traits: major | outage | keepsRoles, only: installer, run: (*life).restoreAnew},
		{usage: "k3s-encrypt-secrets VOTER", traits: major | keepsRoles, only: installer, run: (*life).encryptSecrets},
		{usage: "k3s-split-roles VOTER", traits: keepsRoles, only: installer, run: (*life).splitRoles},
		{usage: "k3s-rerun-installer HOST", traits: major | keepsRoles, only: installer, run: (*life).rerunInstaller},
		{usage: "k3s-bootstrap-token STANDBY", traits: keepsRoles, only: installer, run: (*life).joinWithBootstrapToken},
		{usage: "k3s-reinstall HOST first-line|present-role", traits: major | keepsRoles, only: installer,
			run: (*life).reinstallK3s},
		{usage: "k3s-fresh-system HOST", commands: "host invite, join", traits: major | keepsRoles, only: installer,
			run: (*life).reinstallSystem},
		{usage: "k3s-rebuild 1|3", traits: outage | neverDrawn, only: installer, run: (*life).rebuildK3s},
		{usage: "k3s-make-server STANDBY", traits: keepsRoles, only: installer, run: (*life).makeK3sServer},
		{usage: "k3s-late-disks", traits: outage | neverDrawn | keepsRoles, only: installer, run: (*life).bootWithLateDisks},
		{usage: "k3s-skip-start HOST plain|linked", traits: neverDrawn | keepsRoles, only: installer, run: (*life).installWithoutStart},
		{usage: "leave-replaced VOTER", traits: outage | neverDrawn, only: installer, run: (*life).leaveReplaced},
		{usage: "leave-after-k3s-reset VOTER", traits: outage | neverDrawn | keepsRoles, only: installer, run: (*life).leaveAfterK3sReset},
		{usage: "leave-under-playbook VOTER leave|remove", traits: neverDrawn | keepsRoles, only: installer, run: (*life).leaveUnderPlaybook},
		{usage: "k3s-install-both-roles HOST", traits: neverDrawn | keepsRoles, only: installer, run: (*life).installBothRoles},
		{usage: "k3s-rotate-token-alone HOST", traits: neverDrawn | keepsRoles, only: installer, run: (*life).rotateTokenWithoutFleet},
		{usage: "leave-all", commands: "leave", traits: neverDrawn, only: installer, run: (*life).leaveAll},
		{usage: "purge-all", traits: neverDrawn, only: installer, run: (*life).purgeAll},
		{usage: "k3s-remove-first-server HOST", traits: neverDrawn | keepsRoles, only: installer, run: (*life).removeFirstServer},
		{usage: "init", commands: "init, join", traits: neverDrawn, only: installer, run: (*life).initAgain},

		{usage: "reboot HOST", traits: fault | beside, run: (*life).reboot},
		{usage: "power-cut HOST", traits: fault | beside, run: (*life).powerCut},
		{usage: "crash HOST", traits: fault | beside, run: (*life).crash},
		{usage: "freeze HOST", traits: fault | beside, run: (*life).freeze},
		{usage: "cut-link HOST", traits: fault | beside, run: (*life).cutLink},
		{usage: "slow-link HOST", traits: beside, run: (*life).slowLink},
		{usage: "slow-voter VOTER STANDBY dry-run|paused|active", commands: "clear-quarantine", traits: major | labOnly, run: (*life).slowVoter},
		{usage: "crashing-voter VOTER STANDBY", traits: major | alone | unreleased, only: native, run: (*life).crashingVoter},
		{usage: "blackout", traits: outage | beside, run: (*life).blackout},
		{usage: "switch-off HOST", traits: fault | switchesOff, run: (*life).switchOff, effect: func(m *model, _ []string) { m.away = true }},
		{usage: "switch-on", traits: whileAway | scheduled, run: (*life).switchOn, effect: func(m *model, _ []string) { m.away = false }},
		{usage: "reinstall STANDBY", traits: major, run: (*life).reinstallStandby},
		{usage: "old-image STANDBY", traits: major, only: native, run: (*life).oldImage},
		{usage: "fill-disk HOST", traits: fault | beside, only: native, run: (*life).fillDisk},
		{usage: "clock HOST ahead|back", traits: beside | labOnly, only: native, run: (*life).jumpClock},
		{usage: "weeks 3|36", traits: labOnly, only: oneClock, run: (*life).passWeeks},
		{usage: "fill-database", commands: "db repair", reports: 3, traits: outage, run: (*life).fillDatabase},
		{usage: "restart services|hosts", commands: "notify test", traits: outage | scheduled, run: (*life).restart},
	}
}

func addStandby(m *model, _ []string)  { m.standbys, m.spares = m.standbys+1, m.spares-1 }
func dropStandby(m *model, _ []string) { m.standbys, m.spares = m.standbys-1, m.spares+1 }

func keepThreeHosts(m *model, _ []string) {
	*m = model{voters: 3, spares: m.voters + m.standbys + m.spares - 3}
}

func (k *kind) name() string    { return strings.Fields(k.usage)[0] }
func (k *kind) slots() []string { return strings.Fields(k.usage)[1:] }
func (k *kind) is(t trait) bool { return k.traits&t != 0 }

func (k *kind) fits(m model) bool {
	unfilled := slices.ContainsFunc(k.slots(), func(slot string) bool { return len(m.choices(slot)) == 0 })
	return !unfilled && (k.needs == nil || k.needs(m)) && (!m.away || k.is(whileAway))
}

func isHostSlot(slot string) bool { return !strings.Contains(slot, "|") }

func findKind(name string) *kind {
	if i := slices.Index(kindNames(), name); i >= 0 {
		return &kinds[i]
	}
	return nil
}

func kindNames() (names []string) {
	for _, k := range kinds {
		names = append(names, k.name())
	}
	return names
}
