package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

// standIns replace the programs that .ci/check calls. The part that FAILING names fails, and the one that SKIPPING
// names has an unexpected skip.
const standIns = `
git() {
  case "$*" in
    status*) ;;
    *--verify*) [[ $4 = c[0-9]* ]] ;;
    merge-base*) [[ $4 = c[0-9] && ! $3 > $4 ]] ;; # c1 is older than c2
    *) echo "$COMMIT" ;;
  esac
}
require_root() { :; }
install_tools() { :; }
check_skips() { [ "$1" != "$logs/$SKIPPING.log" ]; }
part() { echo "ran $1 K3S_BIN=${K3S_BIN:-}"; [ "$1" != "$FAILING" ]; }
`

func TestCheck(t *testing.T) {
	const parts = "# a comment\n\n[a b/...]\nnew part new\nold part \\\n  old\n" +
		"recent part recent\nlong part long\nbroken part broken\nreal part real $k3s\n"
	const results = `part result commit minutes date
old passed c1 5 2020-01-02T00:00:00Z
recent passed c2 5 2020-01-03T00:00:00Z
long passed c1 60 2020-01-01T00:00:00Z
broken failed c2 1 2020-01-04T00:00:00Z it needs four cores
removed passed c1 1 2020-01-01T00:00:00Z
`
	for _, tt := range []struct {
		why, env, ran, rows string
		code                int
	}{
		{"failed, new, then the oldest that fit", "", "broken new old recent",
			"new:passed:c2 old:passed:c2 recent:passed:c2 long:passed:c1 broken:passed:c2 real:no-k3s:c2", 0},
		{"the first part always runs", "MINUTES=1", "broken",
			"new:never:- old:passed:c1 recent:passed:c2 long:passed:c1 broken:passed:c2 real:no-k3s:c2", 0},
		{"failures do not stop the others", "FAILING=new SKIPPING=old K3S_BIN=/bin/sh", "broken new real old recent",
			"new:failed:c2 old:failed:c2 recent:passed:c2 long:passed:c1 broken:passed:c2 real:passed:c2", 1},
		{"a named part has no limit", "PART=long MINUTES=1", "long",
			"new:never:- old:passed:c1 recent:passed:c2 long:passed:c2 broken:failed:c2 real:never:-", 0},
		{"a named part without its K3s has not passed", "PART=real", "",
			"new:never:- old:passed:c1 recent:passed:c2 long:passed:c1 broken:failed:c2 real:no-k3s:c2", 1},
		{"a release continues on its commit", "PART=all K3S_BIN=/bin/sh", "broken new real long old",
			"new:passed:c2 old:passed:c2 recent:passed:c2 long:passed:c2 broken:passed:c2 real:passed:c2", 0},
		{"another cache starts without a table", "XDG_CACHE_HOME=empty MINUTES=1", "new", "", 0},
		{"an unknown part", "PART=nwe", "", "", 2},
		{"no number", "MINUTES=1h", "", "", 2},
		{"no program", "K3S_BIN=/", "", "", 2},
	} {
		t.Run(tt.why, func(t *testing.T) {
			out, table, code := runCheck(t, parts, results, tt.env)
			// Only a part that asks for K3s may see it. The others would test it in place of the stand-in.
			ran := joinMatches(`(?m)^ran (\w+) K3S_BIN=$`, out)
			if code != tt.code || ran != tt.ran {
				t.Errorf("exit code %d after %q, want %d after %q:\n%s", code, ran, tt.code, tt.ran, out)
			}
			if rows := joinMatches(`\n(\S+) +(\S+) +(\S+)`, table); tt.rows != "" && rows != tt.rows || tt.rows == "" && table != results {
				t.Errorf("want the rows %q:\n%s", tt.rows, table)
			}
			if strings.Contains(table, "it needs four cores") == strings.Contains(ran, "broken") {
				t.Errorf("a row keeps its reason until its part runs again, and %q ran:\n%s", ran, table)
			}
			if strings.Contains(tt.rows, "no-k3s") && !strings.Contains(out, "for lack of a real K3s: real") {
				t.Errorf("it does not name the part that lacks K3s:\n%s", out)
			}
		})
	}
}

func TestCheckSince(t *testing.T) {
	const parts = "new part new\nold part old\nrecent part recent\nchanged part changed\nbroken part broken\nforeign part foreign\n"
	const results = `part result commit minutes date
old passed c1 5 2020-01-02T00:00:00Z
recent passed c2 5 2020-01-03T00:00:00Z
changed passed c3+ 5 2020-01-04T00:00:00Z
broken failed c3 1 2020-01-04T00:00:00Z
foreign passed f0 1 2020-01-05T00:00:00Z
`
	for _, tt := range []struct {
		parts, env, want string
		code             int
	}{
		{parts, "SINCE=c2", "4 of 6 parts have not passed since c2. To run them:\nmake check PART='new old broken foreign'\n", 1},
		{parts, "SINCE=c3", "make check PART='new old recent broken foreign'\n", 1},
		{"old part old\nrecent part recent\n", "SINCE=c1", "All 2 parts have passed since c1.\n", 0},
		{parts, "SINCE=yesterday", "is no commit", 2},
		{parts, "SINCE=c1 PART=old", "one of the two", 2},
	} {
		out, table, code := runCheck(t, tt.parts, results, tt.env)
		if code != tt.code || !strings.Contains(out, tt.want) || strings.Contains(out, "ran ") || table != results {
			t.Errorf("%s: exit code %d, want %d and %q, and no run:\n%s", tt.env, code, tt.code, tt.want, out)
		}
	}
}

func TestCheckRunsNoTestTwiceWithARealK3s(t *testing.T) {
	const parts = "hosts-laptops part double\nreal-k3s-laptops part real $k3s\n"
	for env, want := range map[string]string{
		"":                                   "double",
		"K3S_BIN=/bin/sh":                    "real",
		"K3S_BIN=/bin/sh PART=all":           "real",
		"K3S_BIN=/bin/sh PART=hosts-laptops": "double",
	} {
		if out, _, _ := runCheck(t, parts, "", env); joinMatches(`(?m)^ran (\w+) `, out) != want {
			t.Errorf("%s: want only %s:\n%s", env, want, out)
		}
	}
	if out, _, code := runCheck(t, parts, "real-k3s-laptops passed c2 5 2020-01-03T00:00:00Z\n", "SINCE=c2"); code != 0 {
		t.Errorf("the pass on a real K3s does not count for both:\n%s", out)
	}
}

// runCheck runs .ci/check with the stand-ins. It returns the output, the table of results afterwards, and the exit code.
func runCheck(t *testing.T, parts, results, env string) (output, table string, code int) {
	home := t.TempDir()
	if err := os.CopyFS(home, fstest.MapFS{
		".cache/suffrage/results": {Data: []byte(results)},
		"clone/.ci/parts":         {Data: []byte(parts)},
		"clone/.ci/check":         {Data: []byte(readFile(root + "/.ci/check"))},
		"clone/.ci/stages.sh":     {Data: []byte(readFile(root+"/.ci/stages.sh") + standIns)},
	}); err != nil {
		t.Fatal(err)
	}

	cmd := exec.Command("bash", filepath.Join(home, "clone/.ci/check"))
	cmd.Env = append(strings.Fields("COMMIT=c2 FAILING= SKIPPING= "+env), "PATH="+os.Getenv("PATH"), "HOME="+home)
	out, _ := cmd.CombinedOutput() // the exit code tells
	return string(out), readFile(filepath.Join(home, ".cache/suffrage/results")), cmd.ProcessState.ExitCode()
}

// joinMatches joins the groups of a match with colons, and the matches with spaces.
func joinMatches(pattern, text string) string {
	var all []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, strings.Join(m[1:], ":"))
	}
	return strings.Join(all, " ")
}
