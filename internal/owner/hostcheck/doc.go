// Package hostcheck finds the problems in a host's settings and in the files that they name, for
// "config check" and "standby check". It changes nothing.
package hostcheck
