// Package formats opens what released code has stored, and checks the contents. README.md lists the formats.
//
// testdata/stored has a folder for each release. Never edit it: write.sh makes it from the release. Its keys were made
// for these tests, and protect nothing. No test compares its dates with today's.
//
// If a reader is not exported, its test is in released_test.go of its own package.
package formats
