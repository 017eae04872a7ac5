// Package backupfile writes bundles, and lists, downloads and decrypts backups: those on this host, on other
// hosts and in a bucket. Package bundle has the format, and package backup sends the copies.
package backupfile
