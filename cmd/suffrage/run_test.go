package main

import (
	"context"
	"io"
)

// run is main without the process.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return runAs(ctx, "suffrage", args, stdout, stderr)
}
