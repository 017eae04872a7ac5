// Package authority has the commands of the fleet's certificate authority (CA): they copy it, take it over,
// replace it, reset it, and shut a removed host out. It also keeps the root key with which a host commands
// the CA, and the tokens for Kubernetes. Package admission is the CA itself.
package authority
