// Package unfinished reads what an open restore, or an open move of K3s's data, has stored on this host.
// Such a host is half in one cluster and half in another, so other commands check here before they change it.
// Packages recovery and mover write these files.
package unfinished
