// Package codetest checks rules that hold for the source of the whole product: the layers, one implementation for each job, and the
// keys of log lines. It has only tests, and make lint runs them.
package codetest
