package observe

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/rules/drastic/drastictest"
	"suffrage/internal/rules/incident"
)

func TestAnswerTellsThePast(t *testing.T) {
	night := time.Date(2027, 1, 3, 3, 12, 0, 0, time.Local)
	morning := night.Add(5 * time.Hour)

	stall := incident.Incident{Kind: incident.SlowFsync, Time: night, Until: night, Count: 1, Cause: "disk-stalls", Seconds: 11}
	crash := incident.Incident{Kind: incident.Exit, Time: night, Count: 1, After: incident.SlowFsync, Cause: "disk-stalls", Seconds: 11}
	crash.Device = "/dev/sda2"
	lostLease := incident.Incident{Kind: incident.Exit, Time: night, Count: 1, Reason: "leaderelection lost"}

	past := func(p incident.Past) change { return func(s *situation) { s.run.past = &p } }
	twoDays := func(incidents ...incident.Incident) change {
		return past(incident.Past{Incidents: incidents, Covers: incident.Period})
	}
	counted := func(uptime time.Duration, stalls, leaders int) change {
		return sample(1, func(m *measured) {
			m.page = pageOf(ms(stalls, 4000), ms(200, 3))
			m.page.first.Started, m.page.first.LeaderChanges = float64(morning.Add(-time.Minute-uptime).Unix()), leaders
		})
	}

	lateFsyncs := func(uptime time.Duration, count int) change {
		return sample(1, func(m *measured) {
			m.page = pageOf(ms(count, 600), ms(200, 3))
			m.page.first.Started = float64(morning.Add(-time.Minute - uptime).Unix())
		})
	}
	slow := incident.Incident{Kind: incident.SlowAnswers, Time: night, Until: night, Count: 90, Seconds: 0.6}
	full := incident.Incident{Kind: incident.DatabaseFull, Time: night, Until: night, Count: 1, Cause: "database-full"}
	quoted := lostLease
	quoted.Quote = &incident.Quote{Repeated: "no route", Repeats: 7}

	damage := incident.Incident{Kind: incident.Exit, Time: night, Count: 1, After: incident.DamagedData, Cause: "damaged-data"}

	const calm = "Nothing is slow. The disk of h1 meets etcd's guidance. "
	const calmNow = "Nothing is slow now. The disk of h1 meets etcd's guidance. "
	for name, c := range map[string]struct {
		voters  int
		changes []change
		// want is the whole answer. "…" stands for any text.
		want string
	}{
		"after a crash": {1, []change{twoDays(crash)},
			"K3s exited at 03:12, just after an fsync of 11 s on /dev/sda2. Nothing is slow now. … Look for what else wrote … two days."},
		"the present comes first": {1, []change{twoDays(crash), fsyncs(1, ms(200, 70))},
			"h1's disk is slow. … Before this run: K3s exited at 03:12, …"},
		"exits come first": {1, []change{twoDays(stall, stall, stall, crash)}, "K3s exited … lists 1 more incident. Nothing is slow now. …"},
		"no cause, alone":  {1, []change{twoDays(lostLease)}, "… run sudo journalctl -e -u k3s --until @…"},
		"no cause, with peers": {3, []change{twoDays(lostLease)},
			"… Another server may have caused that. Run this command on each. …"},

		"each known cause has its remedy": {1, []change{twoDays(lostLease, crash, full)},
			"… Look for what else wrote … run sudo suffrage db status --k3s To read the log before it, run …"},
		"also beside a finding": {1, []change{twoDays(full), fsyncs(1, ms(200, 70))},
			"h1's disk is slow. … Before this run: etcd's database was full at 03:12. To see what fills the database, …"},
		"one quote": {1, []change{twoDays(quoted, quoted)},
			`… lost". This error came 7 times: "no route". K3s exited at 03:12. The log says: "leaderelection lost". Nothing is slow now. …`},
		"one power cut": {1, []change{past(incident.Past{Covers: incident.Period, PowerCut: night})},
			calm + "… It shows no incident. The host was off once after 03:12 without a shutdown, as in a power cut."},

		"a slow night that etcd has counted": {1, []change{twoDays(), lateFsyncs(20*time.Hour, 30)},
			"h1's disk has been slow at times: 30 fsyncs took over 256 ms since its etcd started 20 h ago. Nothing is slow now. " +
				"… Look for what else wrote to that disk then, … read for the last two days."},
		"as many in a month are normal": {1, []change{twoDays(), lateFsyncs(720*time.Hour, 30)}, calm + "… It shows no incident."},
		"unless the log has that night": {1, []change{twoDays(slow), lateFsyncs(720*time.Hour, 30)},
			"Requests to the datastore took up to 600 ms at 03:12. h1's disk has been slow at times: … Look for what else wrote …"},
		"a few late fsyncs": {1, []change{twoDays(), lateFsyncs(time.Hour, 4)}, calm + "… It shows no incident."},

		"a short journal": {1, []change{past(incident.Past{Since: night, Covers: 5 * time.Hour})},
			calm + "This host's journal goes back to 03:12. It shows no incident."},
		"a full reader": {1, []change{past(incident.Past{Since: night, Partial: true})},
			calmNow + "This host's journal was read only back to 03:12. This run may have missed earlier trouble. " +
				"To read on, run sudo journalctl -e -u k3s --until @…"},
		"the time runs out": {1, []change{past(incident.Past{Since: night, Covers: 5 * time.Hour, Partial: true, TimedOut: true})},
			calmNow + "This host's journal was read only back to 03:12. The time ran out, so this run may have missed earlier trouble. " +
				"To read the whole journal, add --for 15m."},
		"it does so before the first line": {1, []change{past(incident.Past{Unread: "the journal did not answer in time", TimedOut: true})},
			calmNow + "This run cannot look back: … add --for 60m."},
		"damage that has ended": {1, []change{twoDays(damage)}, "K3s exited … leave its datastore as it is. …"},
		"no journal": {1, []change{past(incident.Past{Unread: "this host has no journalctl"}), counted(4*time.Minute, 0, 1)},
			calm + "This run cannot look back: this host has no journalctl. h1's etcd started 4 min ago."},

		"the journal knows the stalls better": {1, []change{twoDays(), counted(time.Hour, 1, 1)}, calm + "… It shows no incident."},
		"stalls before the journal": {1, []change{twoDays(), counted(100*time.Hour, 2, 1)},
			"h1 has had 2 fsyncs of over 1 s since its etcd started 4 d… ago. Nothing is slow now. …"},
		"many leaders":        {3, []change{counted(time.Hour, 0, 40)}, "h1 has seen 40 changes of the leader since …"},
		"as many, in a month": {3, []change{counted(720*time.Hour, 0, 40)}, "Nothing that this run could measure is slow. …"},
	} {
		t.Run(name, func(t *testing.T) {
			s := fastK3s(c.voters)
			s.At, s.run.unit = morning, "k3s"
			for _, change := range c.changes {
				change(s)
			}

			a := s.answer()
			got := strings.Join(strings.Fields(strings.Join(slices.Concat(a.Lines(), a.Gaps), " ")), " ")
			if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(c.want), "…", ".*") + "$").MatchString(got) {
				t.Errorf("got:  %s\nwant: %s", got, c.want)
			}
			if words := drastictest.Find(got); words != "" {
				t.Errorf("trouble that has ended gets %q", words)
			}
		})
	}
}
