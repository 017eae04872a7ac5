package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
)

// exitBadSchema is the exit code of run if the JSON output does not fit its schema. No command has that code.
const exitBadSchema = 99

// run is main without the process. It validates all JSON output, so each test of a command also tests its schema.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if !asksForJSON(args) {
		return runAs(ctx, "suffrage", args, stdout, stderr)
	}
	var output bytes.Buffer
	code := runAs(ctx, "suffrage", args, io.MultiWriter(stdout, &output), stderr)
	if err := validateOutput(args, code, output.Bytes()); err != nil {
		fmt.Fprintf(stderr, "the output of %q does not fit its schema: %v\n", args, err)
		return exitBadSchema
	}
	return code
}
