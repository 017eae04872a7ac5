package tcpinfo

// IsStuck reports whether the first large message of a new connection does not get through, in either direction. A process that
// hangs does not cause that, because its kernel still takes the message.
func (i Info) IsStuck() bool {
	return i.InFlight && i.Resent-i.Needless >= 2 || i.OutOfOrder > 0 && i.Received == 0
}
