#!/usr/bin/env bash
# PID 1 of the namespaces that `cluster.sh up` creates. Starts the control plane and the kubelet.
source "$(dirname "$0")/environment.sh"

# Outside the namespaces, the commands below would change the host.
(($$ == 1)) || fail 'use "cluster.sh up" to start the node'

NODE_IP=10.244.0.1
POD_CIDR=10.244.0.0/24
VOLUME_COUNT=30

# Makes the host's cgroups and sysctls read-only. /proc/sys/net belongs to the network namespace.
protect_kernel_settings() {
  mount -t sysfs -o ro sysfs /sys
  mount -t cgroup2 -o ro none /sys/fs/cgroup
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  # The kubelet insists on writing these, so it gets copies.
  for name in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
    cat "/proc/sys/$name" >"sysctl/${name##*/}"
    mount --bind "sysctl/${name##*/}" "/proc/sys/$name"
  done
}

# Keeps writes to hard-coded paths away from the host's directories.
redirect_system_directories() {
  mount -t tmpfs tmpfs /run
  mount --bind lib /var/lib
  mount --bind log /var/log
  # `unshare` has made all mounts private, so they propagate to containers but not to the host.
  mount --make-rshared /
}

# The bridge connects only the pods. The default route leads nowhere else.
create_network() {
  hostname node
  ip link set lo up
  ip link add pods address 02:00:00:00:00:01 type bridge
  ip address add "$NODE_IP/24" dev pods
  ip link set pods up
  ip route add default dev pods
}

# render FILE: prints a file of config/ with its @PLACEHOLDERS@ filled in.
render() {
  sed -e "s|@LIVE@|$LIVE|g; s|@TOOLS@|$TOOLS|g; s|@TOKEN@|$token|g" \
    -e "s|@NODE_IP@|$NODE_IP|g; s|@POD_CIDR@|$POD_CIDR|g" "$HERE/config/$1"
}

write_configuration() {
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=node -addext "subjectAltName=IP:$NODE_IP" \
    -keyout key -out crt 2>/dev/null
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >tokens
  for file in kubeconfig containerd.toml kubelet.yaml Corefile; do render "$file" >"$LIVE/$file"; done
  chmod 600 kubeconfig tokens
  render pods.conf >cni/pods.conf
  # In rootless mode, runc tolerates read-only cgroups. Resource limits therefore have no effect.
  printf '#!/bin/sh\nexec runc --rootless=true "$@"\n' >runc
  chmod +x runc
}

# start PROGRAM ARGUMENT...
start() {
  "$@" &>"log/$1.log" &
}

start_components() {
  start etcd --data-dir etcd
  start containerd --config containerd.toml
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 \
    --advertise-address "$NODE_IP" --service-cluster-ip-range 10.96.0.0/24 \
    --tls-cert-file crt --tls-private-key-file key \
    --token-auth-file tokens --authorization-mode RBAC \
    --service-account-issuer node --service-account-{,signing-}key-file=key \
    --kubelet-preferred-address-types InternalIP
  retry test -S containerd.sock
  mkdir empty
  "$HERE/cluster.sh" image pause:1 empty catatonit -P
  retry kubectl get --raw /readyz

  start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false \
    --root-ca-file crt --flex-volume-plugin-dir lib/plugins
  # A pod is unschedulable until its claim is bound. By default, a missed event costs five minutes.
  start kube-scheduler --kubeconfig kubeconfig --leader-elect=false \
    --pod-max-in-unschedulable-pods-duration 10s
  start kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip "$NODE_IP"
  start kube-proxy --kubeconfig kubeconfig --cluster-cidr "$POD_CIDR" \
    --conntrack-max-per-core 0 --oom-score-adj 0
  start coredns
}

# There is no provisioner. Volumes are never reused, so every new claim gets an empty one.
create_volumes() {
  for number in $(seq "$VOLUME_COUNT"); do
    mkdir -p "disks/$number/lost+found"
    render volume.yaml | sed "s/@NUMBER@/$number/"
  done | kubectl create -f - >/dev/null
}

export XTABLES_LIBDIR=$TOOLS/usr/lib/x86_64-linux-gnu/xtables
cd "$LIVE" || exit
protect_kernel_settings
redirect_system_directories
create_network
write_configuration
start_components
create_volumes
retry kubectl wait --for=condition=Ready node/node --timeout=0
retry kubectl get serviceaccount default
touch ready
wait
