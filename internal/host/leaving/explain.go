package leaving

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/nextstart"
)

// DescribeDanger says what K3s's next start would do that the owner has to know first. It is "" for a harmless start.
func (h Host) DescribeDanger(ctx context.Context, d Departure) string {
	name := h.Entry.Name
	var sentences []string
	if d.LacksDisk {
		sign := cmp.Or(h.FindMissingDisk(ctx), "it still has its settings, so perhaps its disk is not mounted")
		sentences = append(sentences, fmt.Sprintf("K3s on %s has no data in %s: %s.", name, h.K3s.DataDir, sign))
	}

	switch {
	case d.Outcome == nextstart.Wakes:
		sentences = append(sentences, h.describeSign(d), "Without Suffrage, K3s on "+name+" runs its old datastore. "+
			"With another old server it would form a second cluster.")
	case d.IsSuspect():
		sentences = append(sentences, h.describeSign(d), "So K3s on "+name+" may start an old datastore, but nothing proves that.")
	}

	if d.Outcome == nextstart.Founds && !d.IsLosingVote {
		sentences = append(sentences, "K3s on "+name+" has no datastore, and lacks a server or a token to join with. "+
			"Without Suffrage its next start makes a new, empty cluster.")
	}
	return strings.Join(sentences, " ")
}

func (h Host) describeSign(d Departure) string {
	name, witness := h.Entry.Name, text.Line(d.Witness.Host)
	switch d.Sign {
	case nextstart.Replaced:
		return fmt.Sprintf("A restore on %s has replaced the cluster of %s.", witness, name)
	case nextstart.Removed:
		return fmt.Sprintf("etcd on %s has a quorum, and does not list the member of %s.", witness, name)
	case nextstart.Tombstone:
		return fmt.Sprintf("etcd has removed the member of %s.", name)
	case nextstart.OtherCluster:
		return fmt.Sprintf("%s serves another cluster with the same certificates, as after a restore.", witness)
	case nextstart.UncheckedProof:
		return name + " has a notice of a restore, and cannot confirm it."
	}
	return "The other hosts have taken " + name + " off their list."
}

// checkConfirmed refuses a departure that needs the owner, unless the owner has confirmed just that one.
func (h Host) checkConfirmed(ctx context.Context, d Departure) error {
	if !d.NeedsOwner() || h.Confirmed != nil && h.Confirmed.covers(d) {
		return nil
	}

	leave := advice.Sudo("suffrage leave")
	danger := h.DescribeDanger(ctx, d)
	switch {
	case danger == "":
		return advice.Errorf("nothing was changed: an operation is changing the role of %s\n  → Wait until it has ended: %s\n"+
			"  → If it cannot end, take the host out of its fleet: %s", h.Entry.Name, advice.Run("suffrage operations list"), leave)
	case d.LacksDisk:
		return advice.Errorf("nothing was changed: %s\n  → Mount that disk, then run the same command again\n"+
			"  → If it is gone for good, first run: %s", danger, leave)
	}
	return advice.Errorf("nothing was changed: %s\n  → First take the host out of its fleet. That command asks you what to do: %s",
		danger, leave)
}

// covers reports whether a confirmation of d also holds for a later departure.
func (d Departure) covers(later Departure) bool {
	switch {
	case later.LacksDisk && !d.LacksDisk, later.IsInOperation && !d.IsInOperation:
		return false
	case later.Outcome == nextstart.Founds, later.Outcome == nextstart.Wakes:
		return later.Outcome == d.Outcome && later.IsInUse() == d.IsInUse()
	}
	return !later.IsSuspect() || d.Sign != nextstart.NoSign
}

// ExplainHeldServer says how a server that stays off goes on, in paragraphs and in lines with commands. Call it after
// Remove, because it reads the settings that stay.
func (h Host) ExplainHeldServer(ctx context.Context, d Departure) []advice.Text {
	name, fence := h.Entry.Name, datafence.Path(h.Datastore)
	start, lift := advice.Sudo("systemctl enable --now %s", h.ServerUnitName()), advice.Sudo("rm -f %s", fence)
	join := advice.Textf("To join the present cluster, %s.", h.describeJoinSetting(ctx, d.Witness))
	then := advice.Textf("Then run:")

	if !datafence.IsSet(h.underRoot(h.Datastore)) {
		// Either folder above the files may be a mount point. K3s must not start if the move fails.
		aside := filepath.Join(h.Datastore, durable.AsideMark("removed", h.Now()))
		files := []string{fence, filepath.Join(h.Datastore, "name")}
		return []advice.Text{
			advice.Textf("K3s's server on %s is stopped and disabled. No datastore was moved, so do not just start it. "+
				"First mount all its disks, and find out which cluster is the present one.", name),
			join, then,
			advice.Textf("  %s && %s && %s", advice.Sudo("mkdir %s", aside), advice.Sudo("mv %s %s", files, aside), start),
			advice.Textf("If there is no datastore to move, run only the last command."),
		}
	}

	said := []advice.Text{
		advice.Textf("K3s's server on %s is stopped and disabled, and %s keeps it from starting.", name, fence),
		join, then, advice.Textf("  %s", lift), advice.Textf("  %s", start),
	}
	aside := h.findNewestAside()
	if aside == "" {
		return said
	}
	files := slices.DeleteFunc([]string{aside + "/member", aside + "/name"}, func(file string) bool { return !h.exists(file) })
	return append(said,
		advice.Textf("Its old datastore is in %s. Put it back only if the old cluster is the right one.", aside),
		advice.Textf("To do so, run: %s && %s", lift, advice.Sudo("mv %s %s", files, h.Datastore)))
}

// describeJoinSetting says what K3s's server needs before it may start without a datastore.
func (h Host) describeJoinSetting(ctx context.Context, witness nextstart.Answer) string {
	s, err := h.K3sServerSettings(ctx)
	server := s.Last("server")
	if err != nil || len(h.CheckK3sCanJoin(s)) > 0 {
		return "set server: and token: in " + h.K3sConfigFile() + ", or K3s makes a new one"
	}

	from := h.StripRoot(server.From)
	if server.From == k3sconfig.CommandLine {
		from = "K3s's unit"
	}
	if witness.Address != "" && additions.HostOf(server.Value) != witness.Address {
		return fmt.Sprintf("set the server %s in %s", h.joinURL(ctx, witness), from)
	}
	return fmt.Sprintf("check that %s is one of its servers (from %s)", text.Line(server.Value), from)
}

// joinURL returns the URL at which a witness accepts new servers, or "" for the zero witness.
func (h Host) joinURL(ctx context.Context, witness nextstart.Answer) string {
	if witness.Address == "" {
		return ""
	}
	s, _ := h.K3sServerSettings(ctx) // without settings K3s has its usual port
	return "https://" + net.JoinHostPort(witness.Address, cmp.Or(s.Port(), k3sconfig.DefaultPort))
}

// findNewestAside returns the folder of the datastore that the fence has replaced last, or "".
func (h Host) findNewestAside() (newest string) {
	s, _ := h.ReadStanding() // then no folder is named
	for _, aside := range s.Aside {
		if strings.Contains(filepath.Base(aside.Path), "removed-") {
			newest = h.StripRoot(aside.Path)
		}
	}
	return newest
}
