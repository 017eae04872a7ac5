#!/usr/bin/env bash
# kube.sh: prints the folder that has kube-apiserver and kubectl.
exec "$(dirname "$0")/conda.sh" kubernetes kube-apiserver kubernetes-server kubernetes-client
