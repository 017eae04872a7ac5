package systemd

import (
	"strconv"
	"testing"

	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/mesh-tests/part"
)

// needyK3s fails where K3s does. On an empty folder it writes its first files, and then cannot join under its old name.
const needyK3s = `#!/bin/sh -e
[ "$1" != --version ] || { echo 'k3s version v1.34.9+k3s1 (abc)'; exit; }
data=$(sed -n 's/^data-dir: //p' /etc/rancher/k3s/config.yaml)
data=${data:-/var/lib/rancher/k3s}
mkdir -p $data/agent $data/server/tls $data/server/db/etcd
echo ca >$data/agent/server-ca.crt
[ "$1" = agent ] || test -e $data/server/db/etcd/member/wal/0.wal
grep -qF "$(sed -n 's/^node-ip: //p' /etc/rancher/k3s/config.yaml)" /proc/net/fib_trie
test -n "$K3S_TOKEN"
systemd-notify --ready; exec sleep infinity
`

// bootTrouble keeps K3s from starting at a boot, until end has run. The scripts get $unit, the file of the owner's unit.
type bootTrouble struct {
	name             string
	begin, end, undo string
}

const (
	k3sData       = "/var/lib/rancher/k3s"
	k3sProgramDir = "/usr/local/bin"
)

// lateMount is an entry of fstab whose disk does not come at the boot.
func lateMount(at string) (begin, end, undo string) {
	begin = `printf '[Service]\nType=oneshot\nExecStart=test -e /run/disk\n' >/etc/systemd/system/disk.service
		mkdir -p ` + at + `; echo '/srv/disk ` + at + ` none bind,nofail,x-systemd.requires=disk.service 0 0' >/etc/fstab; `
	return begin, "touch /run/disk; systemctl start " + at, unmount(at) + "rm /etc/fstab; "
}

// unmount first stops Suffrage's services. The probes keep files open on K3s's disk, and the binary is beside K3s's. The next
// boot starts them.
func unmount(at string) string {
	return "systemctl stop 'suffrage-agent*' 'suffrage-controller*' 'suffrage-follow*'; systemctl stop " + at + "; "
}

func listBootTroubles() (all []bootTrouble) {
	// The second time, K3s's first files are below the mount point.
	begin, end, undo := lateMount(k3sData)
	all = append(all,
		bootTrouble{"a late disk", "mv " + k3sData + " /srv/disk; " + begin, end, "true"},
		bootTrouble{"a late disk over old files", unmount(k3sData) + "mkdir -p " + k3sData + "/server/tls", end,
			undo + "rm -r " + k3sData + "; mv /srv/disk " + k3sData})

	begin, end, undo = lateMount("/mnt/ssd")
	for _, dir := range []string{"/var/lib/rancher", k3sData, k3sData + "/server", k3sData + "/server/db", k3sData + "/server/db/etcd"} {
		all = append(all, bootTrouble{"a late disk behind the link " + dir,
			begin + "mkdir /srv/disk; mv " + dir + " /srv/disk/data; ln -s /mnt/ssd/data " + dir, end,
			undo + "rm " + dir + "; mv /srv/disk/data " + dir + "; rmdir /srv/disk"})
	}

	// systemd itself fails before it runs any command of the unit. The drop-in is for k3s.service, which is our unit on h1.
	const dropIn = "/etc/systemd/system/k3s.service.d/late.conf"
	for _, line := range []string{"WorkingDirectory=/srv/late", "StandardOutput=append:/srv/late/k3s.log", "ReadWritePaths=/srv/late"} {
		all = append(all, bootTrouble{"a late folder for " + line, "printf '[Service]\\n" + line + "\\n' >" + dropIn,
			"mkdir /srv/late", "rm -r /srv/late " + dropIn})
	}

	const hideProgram = "mv " + k3sProgramDir + " /srv/disk; mkdir " + k3sProgramDir + "; "
	const showProgram = "rmdir " + k3sProgramDir + "; mv /srv/disk " + k3sProgramDir
	begin, end, undo = lateMount(k3sProgramDir)
	all = append(all,
		bootTrouble{"a program on a late disk", hideProgram + begin, end, undo + showProgram},
		bootTrouble{"a program on a disk that a script mounts", hideProgram, "mount --bind /srv/disk " + k3sProgramDir,
			unmount(k3sProgramDir) + showProgram})

	// systemd runs the drop-ins in the order of their names. Ours are named suffrage and zzzz-suffrage.
	for _, name := range []string{"override.conf", "zfs.conf"} {
		file := "/etc/systemd/system/k3s.service.d/" + name
		all = append(all, bootTrouble{"a disk that " + name + " mounts",
			"mv " + k3sData + " /srv/disk; mkdir " + k3sData + "; printf '[Service]\\nExecStartPre=/bin/sh /srv/mount-data\\n' >" + file,
			"echo 'mount --bind /srv/disk " + k3sData + "' >/srv/mount-data",
			unmount(k3sData) + "rm -r /srv/mount-data " + file + " " + k3sData + "; mv /srv/disk " + k3sData})
	}

	// K3s's installer enables its unit, and removes our alias.
	const coverData = "mv " + k3sData + " /srv/disk; mkdir -p " + k3sData + "/server/tls; "
	const reinstall = "systemctl disable $(basename $unit); systemctl enable $unit"
	end, undo = "mount --bind /srv/disk "+k3sData, unmount(k3sData)+"rm -r "+k3sData+"; mv /srv/disk "+k3sData
	return append(all,
		bootTrouble{"a disk that a script mounts over old files", coverData, end, undo},
		bootTrouble{"K3s's installer while that disk is missing", coverData + reinstall, end, undo},
		bootTrouble{missingFile, "mv $unit.env /srv/env", "mv /srv/env $unit.env", "true"},
		bootTrouble{name: lateNetwork})
}

const lateNetwork, missingFile = "a late network", "a missing environment file"

// h1 is an agent that Suffrage has made a server, and h2 a server that K3s's installer has set up. Both get the same
// trouble at a boot. Neither boot may hang, and both must start by themselves once it is over.
func TestOurUnitStartsWhenTheOwnersWould(t *testing.T) {
	part.In(part.HostsBoot)
	if ranBeside(t) {
		return
	}
	f := bootFleet(t, []string{"h1", "h2"}, nil)
	ours, owners := f.hosts["h1"], f.hosts["h2"]
	units := map[*machine]string{ours: "k3s-agent.service", owners: "k3s.service"}
	const environment = "K3S_TOKEN='secret'\nK3S_URL='https://" + absentServer + ":6443'\n"
	for h := range units {
		h.run("rm", "/etc/systemd/system-generators/systemd-fstab-generator") // the lab masks it
		h.put("/usr/local/bin/k3s", needyK3s)
		h.run("chmod", "0755", "/usr/local/bin/k3s")
		h.put("/etc/rancher/k3s/config.yaml", "node-ip: "+h.address+"\n")
	}
	owners.put(k3sData+"/server/db/etcd/member/wal/0.wal", "")
	// The lab's units retry every second, which exceeds systemd's limit on starts. The installer's wait five.
	const noLimit = "[Unit]\nStartLimitIntervalSec=0\n"
	owners.put("/etc/systemd/system/k3s.service.d/limit.conf", noLimit)
	ours.put("/etc/systemd/system/k3s-agent.service.d/suffrage-limit.conf", noLimit) // our unit copies no drop-in of this name
	owners.must(owners.installK3s("server", environment))

	ours.must(ours.installK3s("agent", environment))
	f.k3sInstalled()
	f.asHost()
	ours.run("sed", "-i", `s/"$1" = agent/& -o -e \/run\/joining/`, "/usr/local/bin/k3s")
	ours.run("touch", "/run/joining")
	f.orderWithoutCluster(host.Order{Verb: membership.StartMember, Term: 1, Operation: "op1",
		Peers: map[string]string{"h1": "https://" + ours.address + ":2380", "h2-0a1b2c3d": "https://" + absentServer + ":2380"}})
	ours.put(k3sData+"/server/db/etcd/member/wal/0.wal", "")

	onBoth := func(script string) {
		for h, unit := range units {
			h.run("sh", "-ec", "unit=/etc/systemd/system/"+unit+"; "+script)
		}
	}
	awaitBoth := func(what string, is func(*machine) bool) {
		t.Helper()
		eventually(t, "the installer's unit "+what, func() bool { return is(owners) })
		eventually(t, "our unit "+what, func() bool { return is(ours) })
	}
	runs := func(h *machine) bool { return h.show("k3s", "ActiveState") == "active" }
	retries := func(h *machine) bool { return countRestarts(h, "k3s") >= 3 && !runs(h) }
	changeAddresses := func(verb string) {
		for h := range units {
			h.outside("ip", "-n", name(h.name), "address", verb, h.address+"/24", "dev", "eth0")
		}
	}

	compare := func(when string, trouble bootTrouble) {
		t.Log(when+":", trouble.name)
		onBoth("systemctl stop k3s; " + trouble.begin)
		if trouble.name == lateNetwork {
			changeAddresses("del")
		}
		for h := range units {
			h.reboot()
		}
		awaitBoth("keeps trying with "+trouble.name, retries)

		// Without Suffrage the agent's unit is enabled, and its guard fails the start so that K3s's installer notices.
		isLeft := when == "without Suffrage"
		agentHasEnded := func() bool {
			state := ours.show("k3s-agent", "ActiveState")
			return state == "inactive" || isLeft && state == "failed"
		}
		if !isLeft || trouble.name != missingFile { // the agent requires that file too, so it retries before its guard can run
			eventually(t, "K3s's agent has ended its tries during the trouble", agentHasEnded)
		}

		if trouble.name == lateNetwork {
			changeAddresses("add")
		}
		onBoth(trouble.end)
		awaitBoth("starts after "+trouble.name, runs)
		eventually(t, "K3s's agent has ended its tries", agentHasEnded)
		if ours.show("k3s-agent", "ExecMainPID") != "0" {
			t.Errorf("%s, with %s, K3s's agent has run", when, trouble.name)
		}
		onBoth("systemctl stop k3s; " + trouble.undo)
	}
	for _, trouble := range listBootTroubles() {
		compare("in the fleet", trouble)
	}

	// The fence is on a disk whose mount has failed. Each try of K3s asks for that mount again, also if its PATH lacks systemctl.
	begin, _, undo := lateMount("/var/lib/suffrage")
	const probe = "/etc/systemd/system/k3s.service.d/suffrage-t.conf" // it follows our wait, and precedes the test of the fence
	ours.put(probe, "[Service]\nEnvironment=PATH=/opt/bin\nExecStartPre=touch /run/checked\n")
	ours.run("sh", "-ec", "systemctl stop 'suffrage-*'; mv /var/lib/suffrage /srv/disk; echo {} >/srv/disk/fence.json; "+begin)
	awaitDisk := func() {
		ours.reboot()
		eventually(t, "our unit waits for the disk of the fence", func() bool { return retries(ours) })
		ours.run("test", "!", "-e", "/run/checked")
		ours.run("sh", "-ec", "sed -i /PATH=/d "+probe+"; systemctl daemon-reload; touch /run/disk")
	}
	awaitDisk()
	eventually(t, "our unit ends at the fence", func() bool { return ours.show("k3s", "ActiveState") == "inactive" })
	if ours.show("k3s", "ExecMainPID") != "0" {
		t.Error("the fenced server has run")
	}
	ours.run("rm", "/srv/disk/fence.json")
	awaitDisk()
	eventually(t, "our unit starts with that disk", func() bool { return runs(ours) })
	ours.run("sh", "-ec", "systemctl stop k3s; "+undo+"rmdir /var/lib/suffrage; mv /srv/disk /var/lib/suffrage; systemctl daemon-reload")

	// A fence goes up after the first test of it.
	const lateFence = "/etc/systemd/system/k3s.service.d/zfs.conf"
	ours.put(lateFence, "[Service]\nExecStartPre=touch /var/lib/suffrage/fence.json\n")
	ours.run("sh", "-ec", "systemctl stop 'suffrage-*'; systemctl daemon-reload; ! systemctl start k3s")
	eventually(t, "our unit ends at a late fence", func() bool { return ours.show("k3s", "ActiveState") == "inactive" })
	ours.run("sh", "-ec", "rm /var/lib/suffrage/fence.json "+lateFence+"; systemctl daemon-reload")

	// A mount that somebody has made by hand, and ended, is no disk to wait for.
	ours.run("sh", "-ec", "mount --bind /var/lib/suffrage /var/lib/suffrage; systemctl is-active /var/lib/suffrage; "+
		"umount /var/lib/suffrage; systemctl start k3s; systemctl stop k3s")

	// Two of the unit's lines stop it in one restart: there is a fence, and K3s is being uninstalled. Neither may wait for the other.
	ours.run("systemctl", "stop", "suffrage-agent*")
	ours.run("sh", "-ec", "systemctl start k3s; touch /var/lib/suffrage/fence.json; "+
		"mv /etc/systemd/system/k3s-agent.service /srv/unit; systemctl kill -s KILL k3s")
	eventually(t, "our unit ends", func() bool { return ours.show("k3s", "ActiveState") == "inactive" })
	ours.run("sh", "-ec", "rm /var/lib/suffrage/fence.json; mv /srv/unit /etc/systemd/system/k3s-agent.service")

	// A mount that is under way covers an old copy of the data, with the marker. Only our unit waits for it.
	ours.run("sh", "-ec", `cp -a `+k3sData+` /srv/disk; touch /srv/disk/new
		printf '[Service]\nType=oneshot\nExecStart=sleep 5\n' >/etc/systemd/system/disk.service
		printf '[Service]\nExecStartPre=/bin/sh -c "test -e `+k3sData+`/new || touch /srv/old-copy"\n' >/etc/systemd/system/k3s.service.d/z.conf
		echo '/srv/disk `+k3sData+` none bind,nofail,x-systemd.requires=disk.service 0 0' >/etc/fstab`)
	ours.reboot()
	eventually(t, "our unit starts on the disk", func() bool { return runs(ours) })
	ours.run("sh", "-ec", "test ! -e /srv/old-copy; systemctl stop k3s; "+unmount(k3sData)+"rm -r /etc/fstab /srv/disk "+
		"/etc/systemd/system/k3s.service.d/z.conf")

	// Older installers require their environment file, and some owners let the unit mount its disk.
	onBoth(`sed -i "s|=-$unit.env|=$unit.env|" $unit; mkdir -p $unit.d; systemctl daemon-reload
		printf '[Service]\nExecStartPre=-/bin/sh /srv/mount\n' >$unit.d/mount.conf; systemctl daemon-reload`)
	ours.run("suffrage", "standby", "prepare")
	ours.run("suffrage", "standby", "remove", "--for-package")
	ours.run("systemctl", "disable", "--now", "suffrage-agent", "suffrage-controller")
	ours.run("rm", "/usr/local/bin/suffrage")
	ours.run("systemctl", "enable", "k3s-agent") // as K3s's installer does
	for _, trouble := range append(listBootTroubles(), bootTrouble{"a disk that the unit mounts",
		"mv " + k3sData + " /srv/disk; ln -s /mnt/ssd " + k3sData, "echo 'mount --bind /srv/disk /mnt/ssd' >/srv/mount",
		"rm /srv/mount " + k3sData + "; umount /mnt/ssd; mv /srv/disk " + k3sData}) {
		compare("without Suffrage", trouble)
	}

	onBoth("mv " + k3sData + " /srv/k3s; echo 'data-dir: /srv/k3s' >>/etc/rancher/k3s/config.yaml; systemctl start --no-block k3s")
	awaitBoth("follows a data directory that has moved", runs)

	// The uninstall script deletes only a link, so the marker survives. The installer then reloads systemd.
	ours.run("sh", "-ec", "systemctl stop k3s; mv /usr/local/bin/k3s /srv/program; rm -r /etc/rancher/k3s /var/lib/kubelet "+
		"/etc/systemd/system/k3s-agent.service*")
	ours.put("/etc/systemd/system/k3s.service.d/log.conf", "[Service]\nStandardOutput=append:/var/lib/kubelet/k3s.log\n")
	ours.reboot()
	eventually(t, "our unit ends after the uninstall, which has deleted its log's folder", func() bool {
		return ours.show("k3s", "ConditionTimestampMonotonic") != "0" && ours.show("k3s", "ActiveState") == "inactive"
	})
	ours.run("rm", "/etc/systemd/system/k3s.service.d/log.conf")
	ours.run("sh", "-ec", "ln -s /srv/k3s "+k3sData+"; mv /srv/program /usr/local/bin/k3s; systemctl daemon-reload; systemctl start k3s")
	if state, process := ours.show("k3s", "ActiveState"), ours.show("k3s", "ExecMainPID"); state != "inactive" || process != "0" {
		t.Errorf("after the uninstall our unit is %s, and has run the process %s", state, process)
	}

	// Our drop-in must not keep a later K3s off. Its first start needs a disk that nothing else mounts.
	ours.run("rm", k3sData)
	ours.put("/etc/rancher/k3s/config.yaml", "node-ip: "+ours.address+"\n")
	ours.run("sh", "-ec", "mkdir /srv/disk; echo '/srv/disk "+k3sData+" none bind,noauto 0 0' >/etc/fstab")
	ours.must(ours.installK3s("agent", environment))
	if ours.show("k3s-agent", "NeedDaemonReload") != "no" {
		t.Error("systemd warns that the later K3s's unit has changed")
	}
	ours.run("systemctl", "stop", "k3s-agent")

	begin, end, _ := lateMount(k3sData)
	ours.run("sh", "-ec", "mkdir /srv/disk/logs; "+begin)
	ours.put("/etc/systemd/system/k3s-agent.service.d/log.conf", "[Service]\nStandardOutput=append:"+k3sData+"/logs/k3s.log\n")
	ours.reboot()
	eventually(t, "the later K3s keeps trying without its log file", func() bool { return countRestarts(ours, "k3s-agent") >= 3 })
	ours.run("sh", "-ec", end)
	eventually(t, "the later K3s starts, and our unit ends", func() bool {
		return ours.show("k3s-agent", "ActiveState") == "active" && ours.show("k3s", "ActiveState") == "inactive"
	})
}

// h1 is a server that K3s's installer has set up. It has no other server to join, so a check without its disk refuses.
func TestDropInMountsTheDiskOfEitherRole(t *testing.T) {
	part.In(part.HostsBoot)
	if ranBeside(t) {
		return
	}
	f := bootFleet(t, []string{"h1"}, nil)
	h := f.hosts["h1"]
	h.installServerWithData("")
	f.k3sInstalled()

	const mount = "[Service]\nExecStartPre=mount --bind /srv/disk " + k3sData + "\n"
	h.put("/etc/systemd/system/k3s.service.d/zfs.conf", mount)
	h.run("sh", "-ec", "systemctl stop k3s 'suffrage-*'; mv "+k3sData+" /srv/disk; mkdir "+k3sData+"; "+
		"systemctl daemon-reload; systemctl start k3s")

	// The host loses its vote. The agent's unit is ours.
	h.put("/var/lib/suffrage/fence.json", "{}")
	h.run("sh", "-ec", "systemctl stop k3s; "+unmount(k3sData)+"systemctl start --no-block k3s-agent")
	eventually(t, "the agent waits for its disk", func() bool { return countRestarts(h, "k3s-agent") >= 3 })

	h.put("/etc/systemd/system/k3s-agent.service.d/override.conf", mount)
	h.run("systemctl", "daemon-reload")
	eventually(t, "the agent starts", func() bool { return h.show("k3s-agent", "ActiveState") == "active" })
}

func countRestarts(h *machine, unit string) int {
	h.t.Helper()
	count, err := strconv.Atoi(h.show(unit, "NRestarts"))
	h.must(err)
	return count
}
