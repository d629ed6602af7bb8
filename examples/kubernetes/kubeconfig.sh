#!/bin/sh
# Writes a kubeconfig for the host. Options such as `--lab NAME` select a clone.
set -eu
case ${1:--} in -*) echo 'usage: kubeconfig.sh FILE [PADDOCK OPTIONS]' >&2; exit 2 ;; esac
file=$1
shift

port=$(paddock "$@" port control 6443)
config=$(paddock "$@" exec control -- cat .kube/config </dev/null)
umask 077
printf '%s\n' "$config" | sed "s|server: .*|server: https://127.0.0.1:$port|" >"$file"
