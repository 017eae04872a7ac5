package action

import "testing"

func TestFindUser(t *testing.T) {
	const anna, ben = "71001", "71002"
	const nobody = "65534" // it is in /etc/passwd
	sudo := map[string]string{"SUDO_USER": "anna", "SUDO_UID": anna}
	for _, tt := range []struct {
		name, uid, login string
		env              map[string]string
		want             string
	}{
		{"a service", rootUID, noLoginUID, nil, "root"},
		{"sudo", rootUID, anna, sudo, "anna"},
		{"sudo without auditing", rootUID, "", sudo, "anna"},
		{"sudo with a false name", rootUID, nobody, map[string]string{"SUDO_USER": "ben", "SUDO_UID": nobody}, lookUpUser(nobody)},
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
