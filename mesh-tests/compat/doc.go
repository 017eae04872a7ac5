// Package compat proves that suffrage observe, and the Observer below it, see
// the releases of etcd as they are: real servers of 3.4 to 3.7.
//
// It has tests only, and they skip unless these variables name the programs;
// `make compat` builds the programs and sets them:
//
//	SUFFRAGE_ETCD_34 to SUFFRAGE_ETCD_37   an etcd server of that series
//	SUFFRAGE_BIN                           suffrage itself
//
// An old patch release may be named by hand: whether it must be called unsafe
// is worked out from the version that the program tells.
package compat
