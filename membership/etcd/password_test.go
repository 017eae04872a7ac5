package etcd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/etcd"
)

func TestPasswordLogin(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	ctx, admin := patient(t), clientOf(t, c)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(admin.UserAdd(ctx, "root", "secret"))
	must(admin.UserGrantRole(ctx, "root", "root"))
	must(admin.AuthEnable(ctx))
	with := func(password string) (etcd.Config, *clientv3.Client) {
		cfg := configOf(c)
		cfg.User, cfg.PasswordFile, cfg.Timeout = "root", filepath.Join(t.TempDir(), "password"), 10*cfg.Timeout
		must(nil, os.WriteFile(cfg.PasswordFile, []byte(password+"\n"), 0o600))
		client, err := cfg.Client()
		must(nil, err)
		t.Cleanup(func() { client.Close() })
		return cfg, client
	}

	cfg, client := with("secret")
	watch := client.Watch(ctx, "k", clientv3.WithRev(1)) // a stream as the first request
	must(client.Put(ctx, "k", "v"))
	if r := <-watch; r.Err() != nil || len(r.Events) != 1 {
		t.Errorf("the watch says %+v", r)
	}
	must(client.UserChangePassword(ctx, "root", "secret")) // this ends the user's tokens
	must(client.Put(ctx, "k", "after a new login"))

	observer := etcd.NewObserver(cfg, etcd.Options{})
	for _, when := range []string{"at first", "with the token of before"} {
		if ob := observer.Observe(ctx); ob.Error != "" || len(ob.Troubles) > 0 || !ob.Members[0].Responding {
			t.Errorf("%s: %+v", when, ob)
		}
		must(nil, os.WriteFile(cfg.PasswordFile, []byte("a second login would fail"), 0o600))
	}

	cfg, client = with("mistyped")
	if ob := etcd.NewObserver(cfg, etcd.Options{}).Observe(ctx); !strings.Contains(fmt.Sprint(ob), "refuses the password") {
		t.Errorf("with a wrong password: %+v", ob)
	}
	_, err := client.Put(ctx, "k", "v")
	what, next := etcd.Explain(err, cfg.Endpoints[0])
	if !strings.Contains(what, cfg.PasswordFile) || strings.Contains(what+next, "mistyped") {
		t.Errorf("with a wrong password: %s; %s", what, next)
	}
}
