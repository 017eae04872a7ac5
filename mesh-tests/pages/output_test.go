package pages

import "testing"

func TestLacks(t *testing.T) {
	for _, test := range []struct{ why, said, shown, want string }{
		{"other figures", "p99 980 µs for 1 min 3 s, revision 9", "p99 1.20 ms for 14 s, revision 48", ""},
		{"another leader", "h2 leads\nh2  zone-b", "h1 leads\nh1 zone-a", ""},
		{"other IDs", "20270101t101010-3 by root@box at 2027-01-01T10:10:10Z", "20261228t232000-1 by anna@h1 at 2026-12-28T23:20:00Z", ""},
		{"other line breaks", "a b\nc d", "a\nb c\nd", ""},
		{"a warning between", "a\nwarning\nb", "a\nb", ""},
		{"a clause between", "limit 100 ms, throughout the last hour; h4 is fit", "limit 100 ms; h4 is fit", ""},
		{"other ages and figures", "fit 3 s ago 185 ms → 2 ms controller", "fit over 51 s ago 170 ms → 3 ms controller", ""},
		{"a line that begins with a digit", "of 58.3 ms\n1 swap", "of 59.1 ms\n1 swap", ""},
		{"an age", "waiting (for 1 min 2 s):\n pinned [hold, for\n3 s]", "waiting:\n pinned [hold]", ""},
		{"no age yet", "would swap, because", "would swap (for 11 s), because", ""},
		{"another slow server", "9 ms (21 ms for h4's\nclients) instead of 90 ms", "8 ms instead of 59 ms (158 ms for h3's clients)", ""},
		{"a count", "2 of 3 voters answer", "3 of 3 voters answer", "3 of 3 voters answer"},
		{"another word", "h3 voter fit", "h3 voter unfit", "h3 voter unfit"},
		{"another order", "b\na", "a\nb", "b"},
		{"a row too few", "h1 fit", "h1 fit\nh2 fit", "h2 fit"},
		{"no figure", "p99 lost", "p99 12 ms", "p99 12 ms"},
	} {
		if got := Lacks(test.said, test.shown); got != test.want {
			t.Errorf("%s: it lacks %q, want %q", test.why, got, test.want)
		}
	}
}

func TestOutput(t *testing.T) {
	const page = "```sh\na\nb\n```\n```text\nof b\n```\n```sh\nc\n```\n```text screen=x\nof no run\n```\n"
	for c, want := range map[Command]string{{Line: 2, Text: "a"}: "", {Line: 2, Text: "b"}: "of b\n", {Line: 9, Text: "c"}: ""} {
		if got := Output(page, c); got != want {
			t.Errorf("%s: %q, want %q", c.Text, got, want)
		}
	}
}
