package observe

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"

	"suffrage/internal/base/text"
	"suffrage/internal/host/pressure"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/probes"
)

const (
	// filesTimeout lets the command answer although the disk hangs.
	filesTimeout = 2 * time.Second
	// maxFileSize is far above that of a certificate, or of etcd's settings.
	maxFileSize = 1 << 20
)

// neededCertificates are below server/tls. Older releases have left others there, which nothing renews.
var neededCertificates = []string{
	"etcd/client.crt", "etcd/server-client.crt", "etcd/peer-server-client.crt", "etcd/server-ca.crt", "etcd/peer-ca.crt",
	"serving-kube-apiserver.crt", "client-kube-apiserver.crt", "client-admin.crt", "server-ca.crt", "client-ca.crt",
}

// serverFiles is what K3s's data directory tells.
type serverFiles struct {
	cause.Server
	// noEtcd says why there is no etcd to ask. It is nil if there is one.
	noEtcd error
	// metrics is the page of its etcd, and peerURL its peer port. They are empty if its settings do not tell.
	metrics, peerURL string
	// apiServer is the address of its API server, or empty.
	apiServer string
	// disk is below the datastore's log.
	disk  pressure.Disk
	token string
}

// etcdSettings is the file that K3s writes at each start of etcd. It includes the owner's etcd-arg.
type etcdSettings struct {
	DataDir string `yaml:"data-dir"`
	WALDir  string `yaml:"wal-dir"`
	Metrics string `yaml:"listen-metrics-urls"`
	Peers   string `yaml:"listen-peer-urls"`
}

// readServerFiles returns what it has if the disk does not answer in time.
func readServerFiles(ctx context.Context, k K3sSetup) serverFiles {
	read := make(chan serverFiles, 1)
	go func() { read <- inspectDataDir(k) }()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), filesTimeout)
	defer cancel()
	select {
	case files := <-read:
		return files
	case <-ctx.Done():
		return serverFiles{}
	}
}

func inspectDataDir(k K3sSetup) serverFiles {
	files := serverFiles{noEtcd: hasEtcd(k), apiServer: readAPIAddress(k.DataDir)}
	server := filepath.Join(k.DataDir, "server")
	files.CanJoin = k.canJoin()
	files.token = strings.TrimSpace(string(readSmallFile(filepath.Join(server, "token"))))
	for _, name := range neededCertificates {
		if c, isValid := readCertificate(filepath.Join(server, "tls", name)); isValid {
			files.Certificates = append(files.Certificates, c)
		}
	}

	if files.noEtcd != nil {
		if files.External = k.describeExternal(); files.External == "" {
			files.Data, files.SQLite = readFolder(filepath.Dir(k.sqliteFile())), readSQLite(k.sqliteFile())
			files.disk = pressure.FindDisk("/", files.Data)
		}
		return files
	}

	var settings etcdSettings
	datastore := distro.Paths{DataDir: k.DataDir}.Datastore()
	yaml.Unmarshal(readSmallFile(filepath.Join(datastore, "config")), &settings) //nolint:errcheck // K3s's defaults then hold

	// K3s's server works in its folder.
	resolve := func(dir string) string {
		if filepath.IsAbs(dir) {
			return dir
		}
		return filepath.Join(server, dir)
	}
	data := cmp.Or(settings.DataDir, filepath.Join("db", "etcd"))
	files.Data = readFolder(resolve(data))
	files.Log = readFolder(resolve(cmp.Or(settings.WALDir, filepath.Join(data, "member", "wal"))))

	// One name is enough for one disk.
	if files.Log == nil || files.Data != nil && files.Log.Device == files.Data.Device {
		files.Log = files.Data
	}
	files.disk = pressure.FindDisk("/", files.Log)

	if own := firstOwnURL(settings.Metrics); own != "" {
		files.metrics = own + "/metrics"
	}
	files.peerURL = firstOwnURL(settings.Peers)
	return files
}

// firstOwnURL returns the first URL of a list that leads to this host, or "".
func firstOwnURL(list string) string {
	for u := range strings.SplitSeq(list, ",") {
		if isOwnAddress(hostOf(u)) || isThisHost(hostOf(u)) {
			return u
		}
	}
	return ""
}

// readSmallFile returns nothing for a file that cannot be read. Evidence that is missing leads to no finding.
func readSmallFile(name string) []byte {
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // it is open only for reading

	content, err := io.ReadAll(io.LimitReader(f, maxFileSize))
	if err != nil {
		return nil
	}
	return content
}

// readCertificate reads the first certificate of a file. The others are those of its CAs.
func readCertificate(file string) (cause.Certificate, bool) {
	block, _ := pem.Decode(readSmallFile(file))
	if block == nil {
		return cause.Certificate{}, false
	}

	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return cause.Certificate{}, false
	}
	return cause.Certificate{File: text.Line(file), From: c.NotBefore, Until: c.NotAfter, IsCA: c.IsCA}, true
}

// readFolder returns nil if there is no such folder.
func readFolder(dir string) *cause.Folder {
	var stat unix.Statfs_t
	filesystem, err := probes.ReadFilesystem("/", dir)
	if err != nil || unix.Statfs(dir, &stat) != nil {
		return nil
	}

	// Some filesystems, such as btrfs, do not count inodes. A few do not even count blocks.
	if stat.Blocks == 0 {
		return nil
	}
	return &cause.Folder{
		Path: text.Line(dir), Device: text.Line(filesystem.Device), Free: filesystem.Free, Size: int64(stat.Blocks) * int64(stat.Bsize),
		LacksInodes: stat.Files > 0 && stat.Ffree == 0, IsReadOnly: stat.Flags&unix.ST_RDONLY != 0,
	}
}

// readSQLite looks only at the sizes. A query would add to the load of a database that is too large already.
func readSQLite(file string) *cause.SQLite {
	info, err := os.Stat(file)
	if err != nil {
		return nil
	}

	db := &cause.SQLite{File: text.Line(file), Size: info.Size()}
	if log, err := os.Stat(file + "-wal"); err == nil {
		db.LogSize = log.Size()
	}
	return db
}
