package cause

import "fmt"

// notableWrites is in bytes a second. Less does not hold up even a memory card.
const notableWrites = 500_000

// Writer is the pod or unit that wrote most to the datastore's disk during the period, beside K3s.
type Writer struct {
	// Name begins a sentence: "The pod default/db-0".
	Name string `json:"name"`
	// Rate is in bytes a second. OwnRate is that of K3s's unit, which includes containerd. It is nil if nothing counts it.
	Rate    int64  `json:"rate"`
	OwnRate *int64 `json:"own_rate,omitempty"`
}

// describeWriter returns "" unless another writer has more part in the disk's load than K3s.
func (s *Server) describeWriter() string {
	if s.Writer == nil || s.Writer.Rate < notableWrites {
		return ""
	}

	w := s.Writer
	switch {
	case w.OwnRate == nil:
		return fmt.Sprintf("%s wrote %s to that disk.", w.Name, formatRate(w.Rate))
	case *w.OwnRate >= w.Rate:
		return ""
	}
	return fmt.Sprintf("%s wrote %s to that disk, and K3s %s.", w.Name, formatRate(w.Rate), formatRate(*w.OwnRate))
}

func formatRate(bytes int64) string {
	if bytes >= 10e6 {
		return fmt.Sprintf("%d MB/s", bytes/1e6)
	}
	return fmt.Sprintf("%.1f MB/s", float64(bytes)/1e6)
}
