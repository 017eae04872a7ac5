// Package reason has the answers of membership's rules as values: a Concern says what speaks against a host, and an Undo says
// why an operation goes back.
//
// A rule returns a kind and the plain values that go with it. Other rules look only at those. String makes the sentence for
// the owner, so a sentence can be reworded without changing a decision. The package is pure.
package reason
