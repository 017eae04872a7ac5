package membership

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// Downtime is a host that is in maintenance, for a reboot or a new disk. It holds the fleet's
// maintenance lock, so that two people cannot take down two hosts at once. A host without a vote
// passes the lock on after 15 minutes.
type Downtime struct {
	Host string `json:"host"`
	// Member is the ID of its member; absent if it has none. Datastore endpoints lead no clients to
	// it.
	Member string `json:"member,omitempty"`
	By     string `json:"by"`
	Reason string `json:"reason,omitempty"`
	// Task is what the host may be ordered to do meanwhile: "reboot" or "run NAME". Its agent compares
	// this with the order.
	Task string `json:"task,omitempty"`
	// Boot is the ID of the host's boot when the downtime began; absent if nobody knew it.
	Boot string `json:"boot,omitempty"`
	// Since is when it began. Until is when the host should be back. Nothing ends by itself then,
	// but the owner is told.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

// Begin returns the downtime as it starts now and lasts for the given time. It notes the host's member and boot
// ID.
func (d Downtime) Begin(in Inputs, length time.Duration) Downtime {
	d.Since, d.Until = in.Now, in.Now.Add(length)
	if m := in.View.VoterOn(d.Host); m != nil {
		d.Member = m.ID
	}
	if h := in.View.host(d.Host); h != nil && h.Reachable {
		d.Boot = h.Facts.System.BootID
	}
	return d
}

// Rebooted reports whether the host has rebooted since the downtime began. It is always true if the task is not
// a reboot.
func (d Downtime) Rebooted(v View) bool {
	h := v.host(d.Host)
	return d.Task != string(Reboot) || h != nil && h.Facts.System.BootID != "" && h.Facts.System.BootID != d.Boot
}

// Validate returns an error if a required field is missing, or a text is too long or not printable.
func (d Downtime) Validate() error {
	for _, s := range []string{d.Host, d.Member, d.By, d.Reason, d.Task, d.Boot} {
		if len(s) > 500 || strings.ContainsFunc(s, func(c rune) bool { return !unicode.IsPrint(c) }) {
			return fmt.Errorf("%.40q: at most 500 bytes of printable text", s)
		}
	}
	if d.Host == "" || d.By == "" || d.Since.IsZero() || !d.Until.After(d.Since) {
		return errors.New("host, by, since and a later until are needed")
	}
	return nil
}

// String is "in maintenance until 2026-03-01T14:00:00Z, by anna: new SSD".
func (d Downtime) String() string {
	text := "in maintenance until " + text.ShortUTC(d.Until) + ", by " + d.By
	if d.Reason != "" {
		text += ": " + d.Reason
	}
	return text
}

// ID names this downtime of the host, so that an order for an earlier one does nothing.
func (d Downtime) ID() string {
	return "down-" + strings.ToLower(d.Since.UTC().Format("20060102t150405"))
}

// Overdue reports whether the host should be back.
func (d Downtime) Overdue(now time.Time) bool { return !now.Before(d.Until) }

// UpCommand returns the command that ends the maintenance.
func (d Downtime) UpCommand() advice.Command { return advice.Run("suffrage host up %s", d.Host) }

// standbyLockTime is how long a host without a vote keeps the maintenance lock. A reboot ends sooner,
// so scripts still reboot one host after the other.
const standbyLockTime = 15 * time.Minute

// Yields reports whether another host may take the lock, while this one stays in maintenance. A host
// that is overdue keeps it, and so does one with a task: its update may have broken it.
func (d Downtime) Yields(now time.Time) bool {
	return d.Member == "" && d.Task == "" && now.Sub(d.Since) >= standbyLockTime && !d.Overdue(now)
}

// Downtimes are those of all hosts in maintenance.
func (in Inputs) Downtimes() []Downtime {
	if in.Downtime == nil {
		return in.StandbysDown
	}
	return append([]Downtime{*in.Downtime}, in.StandbysDown...)
}

// DowntimeOf returns a host's downtime, or nil.
func (in Inputs) DowntimeOf(host string) *Downtime {
	return lists.Find(in.Downtimes(), func(d Downtime) bool { return d.Host == host })
}

// isInMaintenance reports whether a host is in maintenance, or about to be.
func (in Inputs) isInMaintenance(host string) bool { return in.DowntimeOf(host) != nil }
