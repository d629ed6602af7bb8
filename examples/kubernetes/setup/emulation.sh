#!/bin/bash
# Without KVM or HVF, the API server gets too little CPU time to start. This script reduces the work beside it.
set -euo pipefail
[ "$PADDOCK_ACCELERATOR" = tcg ] || exit 0

# Go programs wake up thousands of times per second. Containers inherit the two settings that prevent this.
for directory in /etc/systemd/system/{containerd,kubelet}.service.d; do
  mkdir -p "$directory"
  printf '%s\n' '[Service]' TimerSlackNSec=10ms CPUSchedulingPolicy=batch Environment=GOGC=300 Slice=runtime.slice \
    >"$directory/emulation.conf"
done
printf '%s\n' '[Slice]' CPUWeight=15 >/etc/systemd/system/runtime.slice
systemctl daemon-reload
systemctl restart containerd

# A probe costs a TLS handshake, and a late answer restarts its container.
mkdir -p /etc/kubernetes/patches
for name in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  cat >"/etc/kubernetes/patches/$name.yaml" <<EOF
spec:
  containers:
    - { name: $name, startupProbe: null, livenessProbe: null, readinessProbe: null, env: [{ name: GOGC, value: "300" }] }
EOF
done
