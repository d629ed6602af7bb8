#!/bin/bash
# Installs containerd, and the Kubernetes programs that the arguments name.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive

apt-get -q --error-on=any update
apt-get -qy -o DPkg::Lock::Timeout=300 install --no-install-recommends \
  containerd containernetworking-plugins curl iptables

for program; do
  curl -fsSL --retry 3 "$KUBERNETES_URL/$KUBERNETES_VERSION/bin/linux/$(dpkg --print-architecture)/$program" \
    -o "/usr/local/bin/$program"
  chmod +x "/usr/local/bin/$program"
done

pause=$(kubeadm config images list --kubernetes-version "$KUBERNETES_VERSION" | grep /pause:)
cat >/etc/containerd/config.toml <<EOF
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$pause"
cni = { bin_dir = "/usr/lib/cni" }
registry = { config_path = "/etc/containerd/certs.d" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = { SystemdCgroup = true }
EOF

# kubeadm writes the files that this unit names, and then starts it.
cat >/etc/systemd/system/kubelet.service <<'EOF'
[Unit]
Wants=network-online.target
After=network-online.target containerd.service
ConditionPathExists=/var/lib/kubelet/config.yaml
[Service]
EnvironmentFile=/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --config=/var/lib/kubelet/config.yaml --kubeconfig=/etc/kubernetes/kubelet.conf \
  --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
EOF
systemctl enable kubelet
systemctl restart containerd
