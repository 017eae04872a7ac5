// Package localk3s finds the K3s that is installed on this host, and reads its role, settings and
// credentials. It also connects a K3s server to this host's datastore endpoint.
package localk3s
