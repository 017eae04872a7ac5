// Package hostconfig changes this host's own settings and secrets, for "config set --local" and
// "snapshot import-s3". It never restarts etcd.
package hostconfig
