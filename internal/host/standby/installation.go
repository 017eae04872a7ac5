package standby

import (
	"bufio"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	etcd "go.etcd.io/etcd/api/v3/version"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/version"
)

// serviceUser runs the services, unless K3s runs etcd.
const serviceUser = "suffrage"

// checkSettings checks that the settings, the key and the host list are valid, and that the services can read
// them.
func (h Host) checkSettings() Check {
	const name = "settings"
	switch {
	case len(h.Problems) > 0:
		return wrong(name, strings.Join(h.Problems, "; "), advice.Run("suffrage config check").String())
	case h.Root == "" && h.Config != shippedConfig:
		return wrong(name, fmt.Sprintf("these are %s, and the units read %s", h.Config, shippedConfig), "put them there")
	}
	if h.Alone {
		return ok(name, h.Config+" fits, without agents")
	}
	if c := h.checkKeyOwner(); c.State != OK {
		return c
	}
	return ok(name, fmt.Sprintf("%s, the key and the host list fit: host %s at %s", h.Config, h.Entry.Name, h.Entry.Address))
}

// checkKeyOwner checks that the host's key belongs to the services' user. Even as root they lack the capability
// to read another user's file.
func (h Host) checkKeyOwner() Check {
	const name = "settings"
	path := filepath.Join(h.Dir, "host.key")
	info, err := os.Stat(h.underRoot(path))
	if err != nil {
		return unknown(name, err)
	}
	uid, _, err := h.LookupServiceUser()
	if err != nil {
		return ok(name, "") // the check of the user says it
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != uid {
		return wrong(name, fmt.Sprintf("%s belongs to user %d, and the services run as %d, which cannot read it", path, owner, uid),
			advice.Sudo("chown %d %s", uid, path).String())
	}
	return ok(name, "")
}

// reinstallHelp is the advice for a packaged file that is missing or changed.
const reinstallHelp = "install the package again"

// checkProgram checks that the program that the units start is this version of Suffrage, and safe to run.
func (h Host) checkProgram() Check {
	const name = "program"
	at := h.detectLayout()
	program, install := at.program, advice.Sudo("install -m 0755 suffrage %s", at.program).String()
	if at == packaged {
		install = reinstallHelp
	}
	info, err := os.Stat(h.underRoot(program))
	if errors.Is(err, fs.ErrNotExist) {
		return missing(name, "there is no "+program, install)
	}
	if err != nil {
		return unknown(name, err)
	}
	if why := explainUnsafeProgram(info); why != "" {
		return wrong(name, program+" "+why, install)
	}
	if mode := info.Mode().Perm(); mode&0o011 == 0 { // cp with the umask 077 makes it so
		return wrong(name, fmt.Sprintf("%s has the mode %04o, so the services' users cannot run it", program, mode),
			advice.Sudo("chmod 755 %s", program).String())
	}
	b, err := buildinfo.ReadFile(h.underRoot(program))
	if err != nil {
		return wrong(name, program+" is no program of Suffrage: "+err.Error(), install)
	}
	v := version.Of(b).String()
	if v != h.Software {
		return wrong(name, fmt.Sprintf("%s is suffrage %s, this is %s", program, v, h.Software), install)
	}
	return ok(name, fmt.Sprintf("%s, suffrage %s with etcd %s", program, v, etcd.Version))
}

// explainUnsafeProgram says why root must not run a program, or returns "".
func explainUnsafeProgram(info fs.FileInfo) string {
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	switch mode := info.Mode(); {
	case !mode.IsRegular():
		return "is no file"
	case mode&0o111 == 0:
		return "cannot be executed"
	case mode&0o022 != 0:
		return fmt.Sprintf("can be changed by others than its owner (mode %04o)", mode.Perm())
	case owner != 0 && owner != os.Geteuid():
		return fmt.Sprintf("belongs to user %d: whoever that is could change what runs here", owner)
	}
	return ""
}

// checkServiceUser checks that the services' user exists.
func (h Host) checkServiceUser() Check {
	uid, _, err := h.LookupServiceUser()
	if errors.Is(err, errNoUser) {
		return missing("user", err.Error(), AddUserCommand(h.Data).String())
	}
	if err != nil {
		return unknown("user", err)
	}
	return ok("user", fmt.Sprintf("%s, number %d", serviceUser, uid))
}

var errNoUser = errors.New("there is no user " + serviceUser)

// LookupServiceUser returns the IDs of the user who runs the services and owns their files. With K3s that is
// root.
func (h Host) LookupServiceUser() (uid, gid int, err error) {
	if h.K3s != nil {
		return 0, 0, nil
	}
	if h.Root == "" {
		u, err := user.Lookup(serviceUser)
		if _, no := errors.AsType[user.UnknownUserError](err); no {
			return 0, 0, errNoUser
		}
		if err != nil {
			return 0, 0, fmt.Errorf("look up user %s: %w", serviceUser, err)
		}
		uid, err1 := strconv.Atoi(u.Uid)
		gid, err2 := strconv.Atoi(u.Gid)
		return uid, gid, errors.Join(err1, err2)
	}
	f, err := os.Open(h.underRoot("/etc/passwd"))
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	for lines := bufio.NewScanner(io.LimitReader(f, 1<<20)); lines.Scan(); {
		if p := strings.Split(lines.Text(), ":"); len(p) > 3 && p[0] == serviceUser {
			uid, err1 := strconv.Atoi(p[2])
			gid, err2 := strconv.Atoi(p[3])
			return uid, gid, errors.Join(err1, err2)
		}
	}
	return 0, 0, errNoUser
}

// checkDirectories checks that the services' directories exist, and that Suffrage's own have the right owner and
// mode.
func (h Host) checkDirectories() []Check {
	const name = "directory"
	uid, gid, err := h.LookupServiceUser()
	out := []Check{}
	for _, d := range []struct {
		path           string
		maxMode        fs.FileMode
		ownedByService bool
	}{{h.Dir, 0o755, false}, {h.Data, dataMode, true}} {
		info, e := os.Stat(h.underRoot(d.path))
		c := ok(name, "as it has to be")
		switch {
		case errors.Is(e, fs.ErrNotExist) && d.ownedByService:
			c = missing(name, "it is not there", prepareCommand.String())
		case errors.Is(e, fs.ErrNotExist):
			c = missing(name, "it is not there", fmt.Sprintf("%s makes it", advice.Run("suffrage identity init")))
		case e != nil:
			c = unknown(name, e)
		case !info.IsDir():
			c = wrong(name, "it is no directory", "move it away")
		case d.ownedByService && err != nil:
			c = unknown(name, fmt.Errorf("whose it has to be is not known: %w", err))
		case d.ownedByService && int(info.Sys().(*syscall.Stat_t).Uid) != uid:
			c = wrong(name, fmt.Sprintf("it belongs to user %d, and has to belong to %d", info.Sys().(*syscall.Stat_t).Uid, uid), prepareCommand.String())
		case err == nil && !canReadDir(info, uid, gid):
			c = wrong(name, fmt.Sprintf("mode %04o of user %d, and the services run as user %d, which cannot read what is in it", info.Mode().Perm(), info.Sys().(*syscall.Stat_t).Uid, uid),
				advice.Sudo("chown -R %d:%d %s", uid, gid, d.path).String())
		case info.Mode().Perm()&^d.maxMode != 0:
			c = wrong(name, fmt.Sprintf("mode %04o, at most %04o is safe", info.Mode().Perm(), d.maxMode),
				advice.Sudo("chmod %04o %s", d.maxMode, d.path).String())
		}
		out = append(out, c.withSubject(d.path))
	}
	for _, d := range h.k3sDirectories() { // of any mode: K3s has made them, or will
		c := ok(name, "as it has to be")
		switch info, err := os.Stat(h.underRoot(d)); {
		case errors.Is(err, fs.ErrNotExist):
			c = missing(name, "it is not there, so systemd starts no agent that may write there (226/NAMESPACE)", prepareCommand.String())
		case err != nil:
			c = unknown(name, err)
		case !info.IsDir():
			c = wrong(name, "it is no directory", "move it away")
		}
		out = append(out, c.withSubject(d))
	}
	return out
}

// canReadDir reports whether a directory's mode lets a user list and enter it. Root is no exception, because the
// units drop its capabilities.
func canReadDir(dir fs.FileInfo, uid, gid int) bool {
	st, mode := dir.Sys().(*syscall.Stat_t), dir.Mode().Perm()
	switch {
	case int(st.Uid) == uid:
		return mode&0o500 == 0o500
	case int(st.Gid) == gid:
		return mode&0o050 == 0o050
	}
	return mode&0o005 == 0o005
}

// dataMode is the units' StateDirectoryMode.
const dataMode = 0o750

// AddUserCommand returns the command that makes the user whom Suffrage's services run as.
func AddUserCommand(home string) advice.Command {
	return advice.Sudo("useradd --system --home %s --shell /usr/sbin/nologin %s", home, serviceUser)
}

// InstallPolkitCommand installs polkit, which lets the agent start and stop units without being root.
var InstallPolkitCommand = advice.Sudo("apt-get install --no-install-recommends polkitd")

// checkUserNamespaces checks that the kernel allows user namespaces. The units of the member and the controller
// need one (PrivateUsers=), so a voter would not survive its next restart without.
func (h Host) checkUserNamespaces() Check {
	const name, limit = "namespaces", "/proc/sys/user/max_user_namespaces" // namespaces(7)
	const help = "allow them: sysctl user.max_user_namespaces=1000, also in /etc/sysctl.d; without them systemd does not start the member and the controller"
	b, err := os.ReadFile(h.underRoot(limit))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return missing(name, "this kernel has no user namespaces", "a kernel with CONFIG_USER_NS; without them systemd does not start the member and the controller")
	case err != nil:
		return unknown(name, err)
	case strings.TrimSpace(string(b)) == "0":
		return wrong(name, "user namespaces are switched off (user.max_user_namespaces is 0)", help)
	}
	return ok(name, "the kernel makes user namespaces")
}
