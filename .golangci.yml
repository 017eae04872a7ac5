# make lint checks the lines that are new since LINT_SINCE in the Makefile. go vet and staticcheck check all code, so they are not here.
version: "2"
run:
  tests: true
  build-tags: [suffragelab]
  allow-parallel-runners: true
linters:
  default: none
  # None of these analyses the dependencies, which would take minutes.
  enable: [errcheck, ineffassign, lll, nolintlint]
  settings:
    errcheck:
      exclude-functions:
        # As with fmt.Print: they write text for a person, who would not see the error either.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # A caller can do nothing about a reader or a connection that fails to close. Files are not here: they can lose data.
        - (io.ReadCloser).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*google.golang.org/grpc.ClientConn).Close
        - (*go.etcd.io/etcd/client/v3.Client).Close
        - (*suffrage/membership/etcd.Conn).Close
    lll:
      line-length: 140
    nolintlint:
      require-explanation: true
      require-specific: true
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
