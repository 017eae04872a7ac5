package dbview

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/database"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/kubetest"
)

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}

// One kind of object after the other fills the database of a real API server. The printed commands delete them while
// the alarm is on, and then the repair finds room.
func TestKubernetesFullDatabase(t *testing.T) {
	kubetest.Need(t)
	ctx, cluster := t.Context(), membertest.New(t, membertest.Options{Size: 1, Quota: 8 << 20})
	api := kubetest.Over(t, cluster.Members[0].Address, kubetest.Below{Endpoints: cluster.Endpoints()})
	kubeconfig, home := api.Kubeconfig(t, kubetest.Admin), t.TempDir()
	kubectl := func(input string, args ...string) (string, error) {
		run := exec.CommandContext(ctx, os.Getenv("SUFFRAGE_KUBECTL"), args...)
		run.Env, run.Stdin = []string{"KUBECONFIG=" + kubeconfig, "HOME=" + home}, strings.NewReader(input)
		out, err := run.CombinedOutput()
		return string(out), err
	}
	must := func(out any, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v: %.500v", err, out)
		}
	}
	create := func(object string) (string, error) { return kubectl(object, "create", "--validate=false", "-f", "-") }
	cfg := etcd.DefaultConfig()
	cfg.Endpoints, cfg.Timeout = cluster.Endpoints(), fitness.Duration(membertest.Patience)
	repair := func() Repair {
		var v membership.View
		ob := etcd.NewObserver(cfg, etcd.Options{ReadOnly: true}).Observe(ctx)
		ob.Fill(&v)
		db, err := database.Open(cfg, ob, v, membertest.Patience, nil)
		must(nil, err)
		defer db.Close()
		plan, err := db.Plan(ctx)
		must(nil, err)
		done, err := db.Repair(ctx, database.Repair{Plan: plan})
		must(nil, err)
		prefixes, err := db.Prefixes(ctx, 3)
		must(nil, err)
		return NewRepair(settings.Settings{}, done, prefixes, membership.View{})
	}
	must(create(`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"reports.example.com"},
		"spec":{"group":"example.com","scope":"Namespaced","names":{"plural":"reports","kind":"Report"},
		"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}`))
	must(create(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"held","namespace":"kube-public","finalizers":["example.com/hold"]}}`))
	must(create(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"none"}]}}`))
	polltest.Every(t, time.Second, kubetest.Patience, "the API server serves reports", func() error {
		_, err := kubectl("", "get", "reports.example.com")
		return err
	})

	for resource, kind := range map[string]string{
		"events":              `"apiVersion":"v1","kind":"Event","involvedObject":{"namespace":"default"}`,
		"secrets":             `"apiVersion":"v1","kind":"Secret"`,
		"reports.example.com": `"apiVersion":"example.com/v1","kind":"Report"`,
	} {
		var names []string
		r := Repair{Repaired: database.Repaired{Writable: true}}
		for round := 0; r.Writable; round++ { // the first repairs still find free pages
			var objects strings.Builder
			for n := range 45 {
				fmt.Fprintf(&objects, `{%s,"metadata":{"name":"o%d-%d","annotations":{"a":%q}}}`, kind, round, n, strings.Repeat("x", 200<<10))
			}
			out, _ := create(objects.String())
			if !strings.Contains(out, "database space exceeded") || round > 10 {
				t.Fatalf("%s do not fill the database: %.500s", resource, out)
			}
			for _, created := range regexp.MustCompile(`(?m)/(\S+) created$`).FindAllStringSubmatch(out, -1) {
				names = append(names, created[1])
			}
			r = repair()
		}
		var printed strings.Builder
		r.Print(&printed)
		t.Log(&printed)
		if !strings.Contains(printed.String(), "    kubectl delete "+resource+" ") {
			t.Fatalf("it names no command for %s", resource)
		}
		for _, args := range [][]string{{"pod", "p", "--force"}, {"configmap", "held", "--namespace", "kube-public"}} {
			if out, _ := kubectl("", append([]string{"delete", "--wait=false"}, args...)...); !strings.Contains(out, "database space exceeded") {
				t.Errorf("the advice says that this cannot be deleted: %s: %s", args, out)
			}
		}
		for _, command := range regexp.MustCompile(`(?m)^    kubectl (.*)`).FindAllStringSubmatch(printed.String(), -1) {
			line := strings.NewReplacer("NAMESPACE", "default", "NAME", strings.Join(names, " ")).Replace(command[1])
			must(kubectl("", strings.Fields(line)...))
		}
		if r = repair(); !r.Writable {
			t.Fatalf("without the %s there is no room: %+v", resource, r)
		}
	}
}
