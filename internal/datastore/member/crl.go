package member

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// crlFile is etcd's certificate revocation list (CRL). etcd reads it at each handshake, and refuses everybody if it is
// missing or torn. So it is a file in memory: nobody can delete it, and a full or slow disk does not matter.
type crlFile struct{ file *os.File }

// newCRLFile makes an empty list.
func newCRLFile() (*crlFile, error) {
	file, err := writeCRL(nil)
	if err != nil {
		return nil, err
	}
	c := &crlFile{file}
	if _, err := os.ReadFile(c.path()); err != nil { // as etcd will
		file.Close()
		return nil, fmt.Errorf("read the revocation list: %w", err)
	}
	return c, nil
}

func (c *crlFile) path() string { return fmt.Sprintf("%s/%d", ownFiles, c.file.Fd()) }

// replace is atomic: the path leads to the whole old list, or to the whole new one.
func (c *crlFile) replace(serials []*big.Int) error {
	next, err := writeCRL(serials)
	if err != nil {
		return err
	}
	defer next.Close()
	if err := unix.Dup3(int(next.Fd()), int(c.file.Fd()), unix.O_CLOEXEC); err != nil {
		return fmt.Errorf("replace the revocation list: %w", err)
	}
	return nil
}

func writeCRL(serials []*big.Int) (*os.File, error) {
	der, err := encodeCRL(serials)
	if err != nil {
		return nil, fmt.Errorf("encode the revocation list: %w", err)
	}
	fd, err := unix.MemfdCreate("revoked.crl", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create the revocation list in memory: %w", err)
	}
	file := os.NewFile(uintptr(fd), "revoked.crl")
	if _, err := file.Write(der); err != nil {
		file.Close()
		return nil, fmt.Errorf("write the revocation list: %w", err)
	}
	return file, nil
}

// encodeCRL signs with a throwaway key, because etcd reads only the serial numbers. The CA's signature is on the host
// list that they come from.
func encodeCRL(serials []*big.Int) ([]byte, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now.AddDate(10, 0, 0)}
	for _, serial := range serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: serial, RevocationTime: now})
	}
	issuer := &x509.Certificate{Subject: pkix.Name{CommonName: "suffrage member"}, SubjectKeyId: []byte{1}, KeyUsage: x509.KeyUsageCRLSign}
	return x509.CreateRevocationList(rand.Reader, list, issuer, key)
}
