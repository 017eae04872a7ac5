package action

import (
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestFindUser(t *testing.T) {
	const anna, ben = "71001", "71002"
	sudo := map[string]string{"SUDO_USER": "anna", "SUDO_UID": anna}
	for _, tt := range []struct {
		name, uid, login string
		env              map[string]string
		want             string
	}{
		{"a service", rootUID, noLoginUID, nil, "root"},
		{"sudo", rootUID, anna, sudo, "anna"},
		{"sudo without auditing", rootUID, "", sudo, "anna"},
		{"su", rootUID, ben, nil, "uid-" + ben},
		{"sudo from a shared account", rootUID, ben, sudo, "uid-" + ben},
		{"sudo to another user", ben, anna, sudo, "uid-" + anna},
		{"a user sets sudo's variables", ben, noLoginUID, sudo, "uid-" + ben},
	} {
		if got := findUser(tt.uid, tt.login, func(key string) string { return tt.env[key] }); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestColleagueExtendsAMaintenance(t *testing.T) {
	f, now := newClient(t), time.Now()
	takeDown := func(name, user string) error {
		now = now.Add(time.Second)
		return etcd.TakeDown(t.Context(), f.KV, nil, membership.Downtime{Host: "h1", By: membership.ByUser(name, user), Since: now, Until: now.Add(time.Hour)})
	}
	if err := takeDown("night shift", "anna@h1"); err != nil {
		t.Fatal(err)
	}
	if takeDown("", "ben@h2") == nil {
		t.Error("another name has taken the maintenance over")
	}
	if err := takeDown("night shift (run by anna@h1)", "ben@h2"); err != nil { // as the advice prints it
		t.Fatal(err)
	}
	if words, err := etcd.Words(t.Context(), f.KV, 1); err != nil || words[0].By != "night shift (run by ben@h2)" {
		t.Errorf("the history has %v, %v", words, err)
	}
}
