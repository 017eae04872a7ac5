package systemd

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/kubetest"
	"suffrage/mesh-tests/life"
	"suffrage/mesh-tests/part"
)

// TestLife gives the process of each life its plan and the packages in these variables.
const planVariable, packagesVariable = "SUFFRAGE_LIFE_PLAN", "SUFFRAGE_LIFE_PACKAGES"

// TestLife runs stored plans, or draws lives from a seed. `make life` sets its variables. Each life has a process and
// a network of its own, and as many run side by side as -parallel allows.
func TestLife(t *testing.T) {
	part.In(part.GateLives)
	if os.Getenv("SUFFRAGE_LIFE_PROGRAM") == "" {
		t.Skip("SKIPPED: SUFFRAGE_LIFE_PROGRAM is not set: run make life")
	}
	if lab.why != "" {
		t.Fatal(lab.why)
	}
	if apart.Inside() {
		runLife(t, os.Getenv(planVariable))
		return
	}
	names, plans := choosePlans(t)
	packages := t.TempDir()
	buildDeb(t, os.Getenv("SUFFRAGE_LIFE_TREE"), os.Getenv("SUFFRAGE_LIFE_PROGRAM"), packages, testedVersion)
	settings := append(prepareSetups(t, plans, packages), packagesVariable+"="+packages, "GOMAXPROCS=1")

	var counting sync.Mutex
	passed := life.NewCoverage()
	t.Cleanup(func() { t.Log(passed) })
	for i, p := range plans {
		t.Run(names[i], func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "plan.life")
			writePlan(t, file, p)
			writePlan(t, file+passedSuffix, life.Plan{Fleet: p.Fleet})
			apart.Run(t, func(cmd *exec.Cmd) {
				cmd.Env = slices.Concat(cmd.Env, settings, []string{planVariable + "=" + file})
				cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS | syscall.CLONE_NEWNET
			})
			done := readPlan(t, file+passedSuffix)
			t.Logf("%d of %d steps were carried out and passed", len(done.Steps), len(p.Steps))
			counting.Lock()
			defer counting.Unlock()
			passed.Add(done)
		})
	}
}

// prepareSetups builds or fetches only what these plans need, because each takes minutes the first time. It returns the
// variables that tell a life where that is.
func prepareSetups(t *testing.T, plans []life.Plan, packages string) (settings []string) {
	anyFleet := func(needs func(life.Fleet) bool) bool {
		return slices.ContainsFunc(plans, func(p life.Plan) bool { return needs(p.Fleet) })
	}
	if anyFleet(life.Fleet.NeedsKubernetes) {
		settings = append(settings, kubetest.Variable+"="+filepath.Join(runLabScript(t, "tools/kube.sh"), "kube-apiserver"))
	}
	if os.Getenv(k3s.Variable) != "" && anyFleet(life.Fleet.TakesRealK3s) {
		runLabScript(t, "tools/coredns.sh") // a life finds it in the cache, and has no network to fetch it
	}
	if anyFleet(life.Fleet.NeedsDocker) {
		settings = append(settings, "SUFFRAGE_DOCKER_ROOT="+runLabScript(t, "tools/docker.sh"))
	}
	if anyFleet(life.Fleet.NeedsRelease) {
		released := runLabScript(t, "released.sh", cmp.Or(os.Getenv("SUFFRAGE_LIFE_RELEASE"), os.Getenv("SUFFRAGE_LIFE_LAST_RELEASE")))
		buildDeb(t, filepath.Join(released, "tree"), filepath.Join(released, "suffrage"), packages, releasedVersion)
	}
	return settings
}

// runLabScript runs a script of mesh-tests that builds or fetches something. It returns the path that the script prints.
func runLabScript(t *testing.T, script string, args ...string) string {
	t.Helper()
	cmd := exec.Command(filepath.Join("..", script), args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return strings.TrimSpace(string(out))
}

// passedSuffix names the file beside a plan in which its process leaves the steps that have passed.
const passedSuffix = ".passed"

func runLife(t *testing.T, file string) {
	p := readPlan(t, file)
	passed := life.Plan{Fleet: p.Fleet}
	defer func() { writePlan(t, file+passedSuffix, passed) }()
	life.Run(t, newLifeLab(t, p.Fleet), p, &passed)
}

func choosePlans(t *testing.T) (names []string, plans []life.Plan) {
	for file := range strings.FieldsSeq(os.Getenv("SUFFRAGE_LIFE_PLANS")) {
		names, plans = append(names, filepath.Base(file)), append(plans, readPlan(t, file))
	}
	if len(plans) > 0 {
		return names, plans
	}
	setups, err := life.SelectSetups(os.Getenv("SUFFRAGE_LIFE_SETUPS"), os.Getenv(k3s.Variable) != "")
	if err != nil {
		t.Fatal("SETUPS: ", err)
	}
	scope := life.Scope{Setups: setups, Release: os.Getenv("SUFFRAGE_LIFE_RELEASE"), Cores: lifeNumber(t, "CORES")}
	// The drawing counts plans and not runs, so that the same variables always give the same plans.
	drawn := life.NewCoverage()
	seed, lives, steps := lifeNumber(t, "SEED"), lifeNumber(t, "LIVES"), lifeNumber(t, "STEPS")
	line := fmt.Sprintf("make life SEED=%d LIVES=%d STEPS=%d SETUPS=%s CORES=%d", seed, lives, steps, strings.Join(setups, ","), scope.Cores)
	if scope.Release != "" {
		line += " RELEASE=" + scope.Release
	}
	printLine := func() { t.Log("to draw the same plans on any machine, run: ", line) }
	printLine()
	t.Cleanup(printLine) // the end of a long log has it too
	for i := range lives {
		p := life.Draw(uint64(seed+i), steps, scope, drawn)
		drawn.Add(p)
		names, plans = append(names, fmt.Sprintf("seed-%d-life-%d", seed, i+1)), append(plans, p)
	}
	return names, plans
}

func lifeNumber(t *testing.T, name string) int {
	text := os.Getenv("SUFFRAGE_LIFE_" + name)
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s=%s: give a number above 0", name, text)
	}
	return n
}

func readPlan(t *testing.T, file string) life.Plan {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := life.Parse(file, string(text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func writePlan(t *testing.T, file string, p life.Plan) {
	if err := os.WriteFile(file, []byte(p.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The versions of the two packages only tell dpkg which one is newer.
const releasedVersion, testedVersion = "1", "2"

// buildDeb makes VERSION.deb in dir, with the files and the scripts that `make release` packs. That takes a second, and
// works for the lab program and for a tree with uncommitted changes.
func buildDeb(t *testing.T, tree, program, dir, version string) {
	const script = `from=$0/deploy/package root=$2/$3
		DESTDIR=$root PREFIX=/usr "$from/install.sh" "$1"
		install -D "$from/after-install.sh" "$root/DEBIAN/postinst"
		install "$from/before-install.sh" "$root/DEBIAN/preinst"
		install "$from/before-remove.sh" "$root/DEBIAN/prerm"
		install "$from/after-remove.sh" "$root/DEBIAN/postrm"
		printf 'Package: suffrage\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: lab\n' "$3" >"$root/DEBIAN/control"
		dpkg-deb -Znone --build "$root"
		rm -r "$root"`
	if out, err := exec.Command("sh", "-ec", script, tree, program, dir, version).CombinedOutput(); err != nil {
		t.Fatalf("build the package of %s: %v: %s", tree, err, out)
	}
}
