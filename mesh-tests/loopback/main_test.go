package loopback

import (
	"testing"

	"suffrage/internal/datastore/member/membertest"
)

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}
