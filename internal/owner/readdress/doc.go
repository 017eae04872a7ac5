// Package readdress moves a host to its new address. Votes and data stay.
package readdress
