#!/usr/bin/env bash
# real-k3s.sh PATTERN runs the tests that match on the K3s that K3S_BIN names: first those without kubelets, then those
# on booted hosts. make k3s-test builds the programs, and calls it.
set -euo pipefail
cd "$(dirname "$0")/.."
tests=${1%%/*}
parts=${1#"$tests"}
lab=$PWD/bin/suffrage-lab

go test -count=1 -timeout 20m -v -run "$1" ./internal/k3s/k3sconfig
SUFFRAGE_LAB_BIN=$lab go test -count=1 -timeout 40m -parallel 1 -v -run "$1" ./mesh-tests/k3s

booted=$(go test -list 'TestPods|TestK3sVPNAuth|TestK3sIPv6First|TestNewK3s|TestAdoptSQLite|TestK3sCrashes' ./mesh-tests/systemd | grep '^Test')
export SUFFRAGE_BIN=$PWD/bin/suffrage SUFFRAGE_ROOT SUFFRAGE_DOCKER_ROOT SUFFRAGE_KUBE_APISERVER
status=0
for test in $(grep -E -- "$tests" <<<"$booted"); do
  SUFFRAGE_ROOT=$(mesh-tests/tools/pods.sh)
  SUFFRAGE_DOCKER_ROOT=$(mesh-tests/tools/docker.sh)
  SUFFRAGE_KUBE_APISERVER=$(mesh-tests/tools/kube.sh)/kube-apiserver
  more=()
  case $test in # the others have real probes
  TestK3sVPNAuth) more=(SUFFRAGE_LAB_BIN="$lab" SUFFRAGE_TAILSCALE="$(mesh-tests/tools/tailscale.sh)") ;;
  TestK3sIPv6First | TestPodsRemovedServersReturn | TestPodsPowerCutInASwap | TestPodsInstaller) more=(SUFFRAGE_LAB_BIN="$lab") ;;
  esac
  env "${more[@]}" go test -count=1 -timeout 120m -v -run "^$test\$$parts" ./mesh-tests/systemd || status=1
done
exit $status
