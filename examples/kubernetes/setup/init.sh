#!/bin/bash
# Creates the control plane, and lets the login user run kubectl.
set -euo pipefail

mkdir -p /etc/kubernetes/patches
cat >/etc/kubeadm.yml <<EOF
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{ token: $JOIN_TOKEN, ttl: 0s }]
# The control plane also runs ordinary pods. One CPU is enough, and QEMU 7 emulates two more slowly.
nodeRegistration: { taints: [], ignorePreflightErrors: [NumCPU] }
patches: { directory: /etc/kubernetes/patches }
# These limits allow for software emulation.
timeouts: { controlPlaneComponentHealthCheck: 15m, kubernetesAPICall: 5m }
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $KUBERNETES_VERSION
encryptionAlgorithm: ECDSA-P256
etcd: { local: { imageTag: $ETCD_VERSION } }
networking: { podSubnet: 10.244.0.0/16 }
# The host connects through a port forward.
apiServer: { certSANs: [127.0.0.1] }
# A single control plane needs no election, and a leader exits if a busy host delays its renewal.
scheduler:
  extraArgs: [{ name: leader-elect, value: "false" }]
controllerManager:
  extraArgs: [{ name: leader-elect, value: "false" }, { name: allocate-node-cidrs, value: "false" }]
EOF
kubeadm init --config /etc/kubeadm.yml

install -d -o "$SUDO_USER" .kube
install -m 600 -o "$SUDO_USER" /etc/kubernetes/admin.conf .kube/config
kubectl --kubeconfig .kube/config scale --namespace=kube-system deployment/coredns --replicas=1
