package main

import (
	"fmt"

	"suffrage/membership"
)

// idle refuses while an operation is open.
func idle(open func() (*membership.Operation, error)) error {
	op, err := open()
	if err == nil && op != nil {
		err = fmt.Errorf("operation %s is open: wait until it has ended: suffrage operations show %[1]s", op.ID)
	}
	return err
}
