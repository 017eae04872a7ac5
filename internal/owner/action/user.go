package action

import (
	"os"
	"os/user"
	"strconv"
	"strings"

	"suffrage/membership/etcd"
)

const (
	rootUID = "0"
	// noLoginUID is the login UID of a process that no login has started, such as a service.
	noLoginUID = "4294967295"
)

// CurrentUser returns user@host, the default of --by. Under sudo it names the invoking user. It proves nothing.
func CurrentUser() string {
	name := os.Getenv("SUDO_USER")
	if name == "" {
		if u, err := user.Current(); err == nil {
			name = u.Username
		}
	}
	host, _ := os.Hostname()
	return name + "@" + host
}

// CurrentCaller returns the person behind this process, also through sudo and su.
func CurrentCaller() etcd.Caller {
	host, _ := os.Hostname()
	return loginOn(host, readLoginName())
}

func loginOn(host, name string) etcd.Caller {
	return etcd.Caller{User: name + "@" + host, Proof: etcd.ProofLogin}
}

func readLoginName() string {
	login, _ := os.ReadFile("/proc/self/loginuid") // a kernel without auditing has none
	return findUser(strconv.Itoa(os.Getuid()), strings.TrimSpace(string(login)), os.Getenv)
}

// findUser prefers the kernel's login UID, which only root can change. Everybody can set sudo's variables, so
// they count only for root.
func findUser(uid, loginUID string, getenv func(string) string) string {
	sudoUser := getenv("SUDO_USER")
	viaSudo := uid == rootUID && sudoUser != ""
	hasLogin := loginUID != "" && loginUID != noLoginUID && loginUID != rootUID
	switch {
	case viaSudo && !hasLogin:
		return sudoUser
	case viaSudo && getenv("SUDO_UID") == loginUID && !isKnownUser(loginUID):
		return sudoUser // sudo also knows the names that are not in /etc/passwd
	case hasLogin:
		return lookUpUser(loginUID)
	}
	return lookUpUser(uid)
}

func isKnownUser(uid string) bool {
	_, err := user.LookupId(uid)
	return err == nil
}

func lookUpUser(uid string) string {
	if u, err := user.LookupId(uid); err == nil {
		return u.Username
	}
	return "uid-" + uid
}
