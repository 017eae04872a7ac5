package machine

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/version"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/membership/host"
)

// DefaultEtcdQuota is the size limit of etcd's database if no setting gives one.
const DefaultEtcdQuota = 2 << 30

// NewStandby describes this host as a standby. Its entry has no address if the roster lacks it.
func NewStandby(s settings.Settings, roster *identity.Roster) standby.Host {
	h := standby.Host{
		Software: version.This().String(), Dir: s.Dir, Data: s.Data, Records: s.RecordsDir(), Datastore: s.Member.DataDir, Quota: s.Member.Quota, Unit: s.Agent.Unit, Reboot: s.Agent.Reboot, Address: len(s.Address.IP) > 0,
		Systemd: services.LocalManager(), Identity: founding.Identity, Now: time.Now, Synchronised: isClockSynchronised,
		Source: standby.Source, Names: map[netip.Addr]string{},
	}
	h.Quota = cmp.Or(h.Quota, DefaultEtcdQuota)
	for _, entry := range roster.Hosts() {
		if entry.Name == s.Host {
			h.Entry = entry
		} else {
			h.Others = append(h.Others, entry.Address)
			h.Names[entry.Address] = entry.Name
		}
	}
	h.Entry.Name = s.Host
	if s.Agent.Unit != "" && !host.SystemdUnit.MatchString(s.Agent.Unit) {
		h.Socket = host.Socket(s.Agent.Unit)
	}
	if s.Distro().Embedded {
		h.K3s = &standby.K3s{AgentUnit: s.K3s.AgentUnit, DataDir: s.K3s.DataDir, ConfigDir: s.K3s.ConfigDir}
		return h
	}
	if !s.Distro().MovesVotes {
		h.External, h.Alone = true, s.Agentless()
		return h
	}
	m, err := s.MemberConfig()
	if errors.Join(err, config.Under("member", m.Validate())) != nil {
		h.Entry.Address = identity.RosterHost{}.Address // nothing can be said of its ports and certificates
		return h
	}
	h.Member = m
	_, h.Founder = m.InitialCluster[s.Host]
	h.Founder = h.Founder || s.IsFirstVoter()
	return h
}

// isClockSynchronised asks the kernel whether anything keeps its clock right
// (adjtimex(2): TIME_ERROR where nothing does).
func isClockSynchronised() (bool, error) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	if err != nil {
		return false, fmt.Errorf("adjtimex: %w", err)
	}
	return state != unix.TIME_ERROR && t.Status&unix.STA_UNSYNC == 0, nil
}
