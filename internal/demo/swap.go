package demo

import (
	"context"
	"fmt"
	"time"

	"suffrage/membership"
)

// write starts the client that writes all the time, where the controllers act.
func (s *story) write(ctx context.Context) error {
	if !s.o.Active {
		return nil
	}
	client, err := newEtcdClient(s.fleet)
	if err != nil {
		return err
	}
	w := &writer{client: client, pause: s.o.stretch(writePause), try: s.o.Timing(writeTry)}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan Writes, 1)
	go func() { done <- w.Run(ctx) }()
	s.writing = func() Writes {
		cancel()
		seen := <-done
		_ = client.Close() // nothing is under way any more
		return seen
	}
	s.tell.say("a client writes to etcd all the time")
	return nil
}

// stopWriting takes what the client saw. Calling it again changes nothing.
func (s *story) stopWriting() {
	if s.writing == nil {
		return
	}
	s.writes = s.writing()
	s.writing = nil
	s.tell.say("what it cost: %d of %d writes failed, and the slowest took %v", s.writes.Failed, s.writes.Writes, s.writes.Slowest.Round(time.Millisecond))
}

// watch tells the end of each operation. The client writes until the destination is reached.
func (s *story) watch(ctx context.Context) error {
	if !s.o.Active || s.ended != nil && s.ended.ID == s.begun {
		return nil
	}
	s.watchLeader(ctx)
	op, err := s.o.Ended(ctx, s.fleet)
	if err != nil || op == nil || s.ended != nil && op.ID == s.ended.ID {
		return nil // etcd is asked again in a moment
	}
	s.ended = op
	s.tell.say("%s", ending(*op))
	if slow := s.slowedByMachine(); op.Outcome == membership.Undone && len(slow) > 0 {
		s.tell.say("%s. Try again when it is idle", describeSlowed(slow[0]))
	}
	if !s.swapsLeft || op.Outcome != membership.Completed {
		s.stopWriting()
	}
	return nil
}

func ending(op membership.Operation) string {
	text := fmt.Sprintf("%s %s in %v", op.Title(), op.Outcome, op.Ended.Sub(op.Begun).Round(100*time.Millisecond))
	if op.TurnedBack != "" {
		text += ": " + op.TurnedBack
	}
	return text
}
