package mover

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/move"
	"suffrage/internal/datastore/offline"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// newScript lists this host's steps. Each of them can run again.
func (m *mover) newScript(d move.Direction) move.Script {
	// step gives do the stored survey. Without one nothing was changed, so there is nothing to undo.
	step := func(name, says, dryRun string, do func(context.Context, survey) error) move.Step {
		return move.Step{Name: name, Says: says, DryRun: dryRun, Do: func(ctx context.Context) error {
			var v survey
			if err := machine.ReadJSON(m.workFile(surveyFile), &v); err != nil || v.New == "" && m.run.State.Decision == move.Undo {
				return err
			} else if v.New == "" {
				return fmt.Errorf("%s is missing", m.workFile(surveyFile))
			}
			return do(ctx, v)
		}}
	}
	s := move.Script{
		Prepare: []move.Step{
			{Name: "survey", Says: "Noting this host's present state", DryRun: "note this host's present state", Do: m.saveSurvey},
			step("fence", "Fencing the services", "fence the services", m.fenceUnits),
			step("stop-k3s", "Stopping K3s's servers; the API goes away", "stop K3s's servers", m.stopK3s),
			step("stop-etcd", "Stopping etcd and the agents", "stop etcd and the agents", m.stopEtcd),
			step("copy", "Copying the data", "copy the data", m.uploadData),
			step("convert", "Converting the copy", "convert the copy", m.convertData),
			step("fetch", "Fetching and verifying the copy", "fetch and verify the copy", m.fetchData),
			step("move-aside", "Moving the old datastore aside", "move the old datastore aside", m.moveOldAside),
			step("make-datastore", "Making the new datastore", "make the new datastore", m.makeDatastore),
			step("switch", "Changing settings and units", "change settings and units", m.switchHost),
		},
		Commit: []move.Step{
			step("start-k3s", "Starting K3s on the new datastore; --undo is not possible any more", "start K3s on the new datastore", m.startK3sServer),
		},
		Undo: []move.Step{
			step("switch-back", "Undoing: putting the old datastore and settings back", "put the old datastore and settings back", m.switchBack),
			step("restart-old", "Undoing: starting the services", "start the services", m.restartOldServices),
		},
		Finish: []move.Step{
			step("wait-api", "Waiting for the API server", "wait for the API server", m.waitAPIServer),
			step("accept", "Accepting the new cluster", "accept the new cluster", m.acceptNewCluster),
			step("start-services", "Starting Suffrage's services", "start Suffrage's services", m.startNewServices),
			step("snapshot", "Saving a snapshot", "save a snapshot", m.saveFirstSnapshot),
		},
	}
	if d == move.Adopt { // K3s's etcd starts only with K3s
		s.Prepare = append(s.Prepare, step("start-etcd", "Starting and checking Suffrage's etcd", "start and check Suffrage's etcd", m.startNewEtcd))
	}
	return s
}

// These are the steps of the versions that stored only how many were finished.
var (
	countedPrepare = []string{"survey", "fence", "stop-k3s", "stop-etcd", "copy", "convert", "fetch", "move-aside", "make-datastore", "switch", "start-etcd"}
	countedCommit  = []string{"start-k3s", "wait-api", "accept", "start-services", "snapshot"}
	countedUndo    = []string{"switch-back", "restart-old"}
)

// surveyFile is in the work directory.
const surveyFile = "before.json"

// recordFiles in the data directory say what this host is in its cluster. Terms begin anew with a
// cluster's Lease.
var recordFiles = []string{"fence.json", "role.json", "cluster.json", "join.json", "term.json"}

var memberUnit = distro.Etcd.ServerUnit

// unitsToFence are those that must not run during a move. K3s's agent goes on.
func (v survey) unitsToFence() []string {
	return slices.DeleteFunc([]string{v.Unit, memberUnit, machine.AgentUnit, machine.ControllerUnit, machine.AddressUnit}, func(u string) bool { return u == "" })
}

// saveSurvey stores how to go back. It refuses if the host has changed since the plan.
func (m *mover) saveSurvey(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	v, err := m.surveyHost(ctx)
	if err != nil {
		return err
	}
	if p := m.plan(); (v.Store != "") != slices.Contains(p.Servers, m.s.Host) || (v.Datastore != "") != slices.Contains(p.Voters, m.s.Host) {
		return errors.New("its role has changed since the plan was made")
	}
	if v.Store != "" { // the confirmation may have taken long
		if err := m.checkK3sCanRestart(ctx, v); err != nil {
			return err
		}
	}
	if v.Datastore != "" {
		if _, err := m.inspectEtcd(ctx); err != nil {
			return err
		}
	}
	if v.Datastore != "" && m.plan().KeepElectionTimeout {
		if err := m.shareElectionTimeout(ctx); err != nil {
			return err
		}
	}
	for _, unit := range v.unitsToFence() {
		if services.Local().IsActive(ctx, unit) || unit == v.Unit {
			v.Active = append(v.Active, unit)
		}
	}
	v.Records = map[string][]byte{}
	for _, name := range recordFiles {
		data, _, err := machine.ReadNoFollow(filepath.Join(m.s.Data, name))
		if err == nil {
			v.Records[name] = data
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return machine.WriteJSON(m.workFile(surveyFile), v)
}

// fenceFiles returns the drop-in that fences a unit, and the file that the drop-in tests. Removing that file lifts
// the fence without a reload. A move cannot use fence.json, because that changes its meaning in the middle, and would
// start K3s's agent.
func fenceFiles(unit string) (dropIn, fence string) {
	dir := filepath.Join("/etc/systemd/system", unit+".d")
	return filepath.Join(dir, "suffrage-move.conf"), filepath.Join(dir, "suffrage-move.fence")
}

// fenceUnits keeps the units from starting, also at a boot. It stops the controller, so that no vote moves.
func (m *mover) fenceUnits(ctx context.Context, v survey) error {
	for _, unit := range v.unitsToFence() {
		dropIn, fence := fenceFiles(unit)
		text := fmt.Sprintf("# K3s's data are moving. To continue: %s\n[Unit]\nAssertPathExists=!%s\n[Service]\nExecCondition=test ! -e %[2]s\n", m.run.Direction.Command().Plain(), fence)
		if err := durable.MkdirPublic(filepath.Dir(dropIn)); err != nil {
			return err
		}
		if err := errors.Join(durable.Sync("/etc/systemd/system"), durable.WriteFile(fence, nil, 0o644), durable.WriteFile(dropIn, []byte(text), 0o644)); err != nil {
			return err
		}
	}
	if err := services.Local().Reload(ctx); err != nil {
		return err
	}
	return services.Installed(m.finder.Systemd).Run(ctx, host.JobStop, services.Controller)
}

func unfenceUnits(units ...string) error {
	for _, unit := range units {
		if _, fence := fenceFiles(unit); unit != "" {
			if err := removeFile(fence); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeFences lifts all fences, and removes their drop-ins and the copies of the data.
func (m *mover) removeFences(ctx context.Context, v survey) error {
	for _, unit := range v.unitsToFence() {
		dropIn, fence := fenceFiles(unit)
		if err := errors.Join(removeFile(fence), removeFile(dropIn)); err != nil {
			return err
		}
		_ = os.Remove(filepath.Dir(dropIn)) // if it is empty
	}
	entries, err := os.ReadDir(m.workDir(m.plan()))
	for _, e := range entries {
		if e.Name() != surveyFile {
			err = errors.Join(err, os.RemoveAll(m.workFile(e.Name())))
		}
	}
	return errors.Join(err, services.Local().Reload(ctx))
}

// removeFile returns when the file is gone from the disk.
func removeFile(path string) error {
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(path))
}

// stopK3s stops the server. Its pods keep running, because its unit kills only K3s itself.
func (m *mover) stopK3s(ctx context.Context, v survey) error {
	return services.Installed(m.finder.Systemd).Run(ctx, host.JobStop, services.Server(v.Unit, stop.Confirmed()))
}

// memberStopTime is how long Suffrage's etcd may take to stop. Its leader would wait for up to three
// election timeouts for a voter that is stopping too. A kill loses no acknowledged write.
const memberStopTime = 2 * time.Second

// stopSuffrage stops the endpoint, the virtual IP, the agent and the member. It kills a member that takes longer than
// memberStopTime.
func (m *mover) stopSuffrage(ctx context.Context) error {
	err := errors.Join(m.controlSocket(ctx, host.JobStop), services.Installed(m.finder.Systemd).Run(ctx, host.JobStop, services.Address, services.Agent))
	server := services.Server(memberUnit, stop.Confirmed())                                                // all voters stop together
	kill := time.AfterFunc(memberStopTime, func() { _ = services.Local().Run(ctx, host.JobKill, server) }) // it may have ended
	err = errors.Join(err, services.Installed(m.finder.Systemd).Run(ctx, host.JobStop, server))
	if !kill.Stop() {
		_ = services.Local().Run(ctx, host.JobResetFailed, server) // the kill is no fault
	}
	return err
}

// controlSocket runs a job for the endpoint's socket, if this host uses it.
func (m *mover) controlSocket(ctx context.Context, job host.Job) error {
	if !services.Local().IsEnabled(ctx, localk3s.EndpointSocket) {
		return nil
	}
	return services.Local().Run(ctx, job, services.EndpointSocket)
}

// stopEtcd stops Suffrage's services, and notes the last entry of this host's log. The data are copied from the most
// recent voter.
func (m *mover) stopEtcd(ctx context.Context, v survey) (err error) {
	if err := m.stopSuffrage(ctx); err != nil {
		return err
	}
	here, err := m.s.Standing()
	switch {
	case err != nil:
		return err
	case here.Running:
		return fmt.Errorf("a process still uses %s: stop it", m.s.Member.DataDir)
	case here.Datastore != (v.Datastore != ""):
		return errors.New("its vote has moved since the plan was made")
	case here.Datastore:
		m.run.State.Log, err = offline.LastEntry(v.Datastore)
	}
	return err
}

// uploadData sends the coordinator a snapshot of the most recent voter, and the keys of K3s's SQLite.
func (m *mover) uploadData(ctx context.Context, v survey) error {
	p := m.plan()
	if file := m.workFile("own.db"); m.run.View.Source() == m.s.Host {
		if err := offline.Take(ctx, v.Datastore, file, p.Direction == move.Release); err != nil {
			return err
		}
		if err := errors.Join(m.client.Upload(ctx, p, move.EtcdFile, file), os.Remove(file)); err != nil {
			return err
		}
	}
	if v.Store != move.SQLite {
		return nil
	}
	list, err := offline.SQLite{Program: v.Program, DataDir: v.K3s.DataDir, Address: m.self.Address.String()}.List(ctx, m.workFile("k3s"))
	if err != nil {
		return err
	}
	file := m.workFile("own.pb")
	data, err := proto.Marshal(list)
	if err == nil {
		err = os.WriteFile(file, data, 0o600)
	}
	if err != nil {
		return err
	}
	return errors.Join(m.client.Upload(ctx, p, move.SQLiteFile, file), os.Remove(file))
}

// convertData makes the new etcd's snapshot, on the coordinator.
func (m *mover) convertData(ctx context.Context, _ survey) error {
	from, to := m.workFile(move.EtcdFile), m.workFile(move.NewFile)
	if m.run.Board == nil || durable.Exists(to) {
		return nil
	}
	if m.plan().From != move.SQLite {
		return durable.Rename(from, to)
	}
	var list pb.RangeResponse
	data, err := os.ReadFile(m.workFile(move.SQLiteFile))
	if err == nil {
		err = proto.Unmarshal(data, &list)
	}
	if err != nil {
		return err
	}
	return offline.Merge(ctx, from, &list, to)
}

// fetchData gives each new voter the snapshot. It has to be whole, and have K3s's data.
func (m *mover) fetchData(ctx context.Context, v survey) error {
	file := m.workFile(move.NewFile)
	if m.plan().Peers[m.s.Host] == "" {
		return nil
	}
	if m.run.Board == nil {
		if err := m.client.Download(ctx, m.plan(), file); err != nil {
			return err
		}
	}
	facts, err := snapshots.Verify(ctx, file)
	if err == nil && facts.NoChecksum { // it was sent with one
		err = fmt.Errorf("%w: %s is cut off", snapshots.ErrBad, file)
	}
	if err != nil {
		return err
	}
	if err := m.plan().Direction.CheckQuota(m.s.Host, facts.Size, v.Quota); err != nil { // the plan did not know the size after SQLite
		return err
	}
	origin, err := snapshots.ReadOrigin(ctx, file)
	if err == nil && len(origin.Bootstrap) == 0 {
		err = errors.New("the copy has no data of K3s")
	}
	return err
}

// makeDatastore restores the snapshot on a new voter. All get the same cluster and the same revision,
// which is above all earlier ones.
func (m *mover) makeDatastore(ctx context.Context, v survey) error {
	p, name := m.plan(), m.s.Host
	if p.Peers[name] == "" {
		return nil
	}
	restore := func(dir, name string, members map[string]string) error {
		_, err := snapshots.Restore(ctx, m.workFile(move.NewFile), snapshots.RestoreOptions{Dir: dir, Name: name, Cluster: members, Token: p.ID})
		return err
	}
	if p.Direction == move.Adopt {
		id, err := member.IdentityIn(p.Peers, name, p.ID)
		if err != nil {
			return err
		}
		making, err := host.Found(ctx, m.s.Data, filepath.Dir(v.New))
		if err != nil {
			return err
		}
		defer making.Close()
		record := host.Cluster{ID: id.Cluster, Member: id.Member, Token: p.ID, Members: p.Peers, By: host.ByReset, At: time.Now().UTC()}
		return making.Make(record, func(dir string) error { return restore(dir, name, p.Peers) })
	}
	members := map[string]string{} // K3s names a member after its Node, with a suffix
	for voter, url := range p.Peers {
		members[voter+"-"+p.ID] = url
	}
	if !durable.Exists(v.New) {
		if err := errors.Join(os.RemoveAll(v.New+".partial"), restore(v.New, name+"-"+p.ID, members)); err != nil {
			return err
		}
	}
	return durable.WriteFile(filepath.Join(v.New, "name"), []byte(name+"-"+p.ID), 0o600)
}
