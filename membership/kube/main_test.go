package kube_test

import (
	"testing"

	"go.uber.org/goleak"

	"suffrage/internal/datastore/member/membertest"
)

func TestMain(m *testing.M) {
	membertest.Main()
	goleak.VerifyTestMain(m)
}
