package control

import (
	"suffrage/fitness"
	"suffrage/membership"
)

// chooseJoinServers returns the peer URLs of the best K3s servers at which a host may join, as a server
// or as an agent. A server that leaves or does not answer could delay the join or end it. An unfit one
// is often the reason for the change.
func chooseJoinServers(v membership.View, d membership.Decision) map[string]string {
	best, out := -1, map[string]string{}
	for _, m := range v.Members {
		if m.Name == "" || len(m.PeerURLs) == 0 {
			continue
		}
		switch rank := rankJoinServer(v, d, m); {
		case rank > best:
			best, out = rank, map[string]string{m.Name: m.PeerURLs[0]}
		case rank == best:
			out[m.Name] = m.PeerURLs[0]
		}
	}
	return out
}

// rankJoinServer ranks a member as a server to join at. Higher is better. What counts most is that it
// votes and stays, then that it answers, then how fit its host is. Last comes whether it runs an API
// server, because the new host needs one.
func rankJoinServer(v membership.View, d membership.Decision, m membership.Member) int {
	// Each criterion outweighs all later ones together.
	rank := 0
	if !m.Learner && m.Host != d.Operation.Out && m.Host != d.Operation.In {
		rank += 16
	}
	if m.Responding {
		rank += 8
	}
	switch fitnessOf(d, m.Host) {
	case fitness.Fit:
		rank += 6
	case fitness.Marginal:
		rank += 4
	case fitness.StatusUnknown:
		rank += 2
	}
	for _, h := range v.Hosts {
		if h.Name == m.Host && m.Host != "" && h.Grade() != fitness.EtcdOnly {
			rank++
		}
	}
	return rank
}

// fitnessOf returns the status in a decision's verdict on a host. Without a verdict it is unknown.
func fitnessOf(d membership.Decision, host string) fitness.Status {
	for _, v := range d.Verdicts {
		if v.Host == host {
			return v.Status
		}
	}
	return fitness.StatusUnknown
}
