// Package prometheus proves that a real Prometheus can work with what is in
// deploy: it reads the scrape jobs and the rules, its promtool runs their unit
// tests, every query of every dashboard panel has a result with a running fleet,
// and each alert fires when what it is about is wrong with that fleet. Grafana's own
// library turns the results into what a reader sees (grafana_test.go).
//
// It has tests only, and they skip unless these variables name the programs;
// `make prometheus` sets them:
//
//	SUFFRAGE_PROMETHEUS   the folder of prometheus and promtool
//	SUFFRAGE_BIN          suffrage itself
//	SUFFRAGE_CLOCK_BIN    suffrage with a clock that can be set: mesh-tests/lab.sh
//	SUFFRAGE_GRAFANA      the node_modules with @grafana/data: mesh-tests/tools/grafana.sh; node must be on the PATH
//
// TestKubePrometheus applies deploy/kube-prometheus to a real API server, and also needs:
//
//	SUFFRAGE_KUBE_APISERVER, SUFFRAGE_KUBECTL   mesh-tests/tools/kube.sh
//	SUFFRAGE_OPERATOR_CRDS                      a file with the output of mesh-tests/tools/operator
//	SUFFRAGE_KUBE_PROMETHEUS                    the folder of a Prometheus that can watch Kubernetes; Debian's cannot
//
// The rules are as deployed, but for how long something has to hold: nobody would
// wait for hours. That is what promtool's tests are for.
package prometheus
