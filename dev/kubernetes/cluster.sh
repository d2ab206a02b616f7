#!/usr/bin/env bash
# Runs a single-node Kubernetes cluster in private namespaces, with no link to the outside.
#
#   cluster.sh up                     start the cluster, downloading its programs on first use
#   cluster.sh image NAME DIR CMD...  build a Node.js image that runs CMD with DIR as /app
#   cluster.sh run CMD...             run CMD on the node, with kubectl on the PATH
#   cluster.sh down                   stop the cluster and delete everything but the downloads
#
# Requires root, Debian 12 on x64, micromamba, iproute2, nftables, procps, jq and openssl.
# All files are in $KUBE_STATE (default: quorate-kubernetes in the temporary directory).
source "$(dirname "$0")/environment.sh"

# conda_environment NAME PACKAGE...
conda_environment() {
  MAMBA_ROOT_PREFIX=$KUBE_STATE/mamba micromamba create -qy -p "$TOOLS/$1" -c conda-forge "${@:2}"
}

# Unpacks everything below $TOOLS. Nothing is installed on the host.
download() (
  mkdir -p "$TOOLS"
  cd "$TOOLS"
  conda_environment kube kubernetes-{server,client}=1.34 etcd coredns
  apt-get download -qq containerd runc containernetworking-plugins catatonit iptables libip{4,6}tc2
  for package in *.deb; do
    dpkg --extract "$package" .
    rm "$package"
  done
  for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi "usr/sbin/$name"; done
  touch complete
)

# No registry is reachable, so this layer, with the host's Node.js, stands in for node:26-slim.
build_base_layer() (
  programs=(/usr/bin/{sh,env,sleep,tar,test})
  node=$(node -p process.execPath)
  mkdir -p "$LIVE"/image "$LIVE"/base/{etc,tmp,usr/local/bin,usr/bin,usr/lib}
  cd "$LIVE/base"
  ln -s usr/bin bin
  cp --dereference "${programs[@]}" "$TOOLS/usr/bin/catatonit" usr/bin
  ldd "${programs[@]}" "$node" | grep -oP '\s\K/lib\S+' | sort -u |
    xargs cp --dereference --parents --target-directory .
  # The image has no ld.so.cache, so a library from any other directory goes to a default one.
  ldd "$node" | awk '$3 ~ /^\// { print $3 }' | xargs cp --dereference --target-directory usr/lib
  cp "$node" usr/local/bin
  echo 'node:x:1000:1000::/tmp:/bin/sh' >etc/passwd
  tar -cf "$LIVE/image/base.tar" .
)

digest() { echo "sha256:$(openssl sha256 -r "$1" | cut -c1-64)"; }

# Imports an archive in the format of `docker save`.
build_image() (
  name=$1
  app=$(realpath "$2")
  shift 2
  cd "$LIVE/image"
  tar -C "$app" --transform 's,^\.,app,S' -cf app.tar .
  printf '%s\n' "$@" | jq -nR --arg base "$(digest base.tar)" --arg app "$(digest app.tar)" '{
    os: "linux",
    architecture: "amd64",
    rootfs: {type: "layers", diff_ids: [$base, $app]},
    config: {
      User: "1000:1000", WorkingDir: "/app", Env: ["PATH=/usr/local/bin:/usr/bin"], Cmd: [inputs]
    }
  }' >config.json
  jq -n --arg name "$name" \
    '[{Config: "config.json", RepoTags: [$name], Layers: ["base.tar", "app.tar"]}]' >manifest.json
  tar -c ./* | ctr --address "$LIVE/containerd.sock" --namespace k8s.io images import - >/dev/null
)

node_pid() { cat "$LIVE/pid" 2>/dev/null; }

# Checks the command line, because the PID may have been reused.
is_up() { grep -qsa 'kubernetes/node\.sh' "/proc/$(node_pid)/cmdline"; }

up() {
  if is_up; then fail "a cluster is already running in $KUBE_STATE: run \"$0 down\" first"; fi
  rm -rf "$LIVE"
  [[ -f $TOOLS/complete ]] || download
  mkdir -p "$LIVE"/{log,lib,cni,sysctl}
  build_base_layer
  setsid env -i PATH="$PATH" KUBE_STATE="$KUBE_STATE" \
    unshare --net --mount --pid --uts --ipc --cgroup --mount-proc --kill-child \
    "$HERE/node.sh" </dev/null &>"$LIVE/log/node.log" &
  local unshare_pid=$!
  retry pgrep --parent "$unshare_pid" || fail "the node did not start: see $LIVE/log"
  pgrep --parent "$unshare_pid" >"$LIVE/pid"
  trap stop_node EXIT
  retry test -f "$LIVE/ready" || fail "the cluster did not start: see $LIVE/log"
  trap - EXIT
}

# When PID 1 of the namespace exits, the kernel removes all its processes, mounts and interfaces.
stop_node() {
  is_up || return 0
  kill -KILL "$(node_pid)"
  retry test ! -e "/proc/$(node_pid)"
}

down() {
  stop_node
  rm -rf "$LIVE"
}

run_on_node() {
  is_up || fail "no cluster is running in $KUBE_STATE"
  exec nsenter --target "$(node_pid)" --all --wdns="$PWD" \
    env no_proxy='*' NO_PROXY='*' KUBE_PROJECT="$LIVE/app" "$@"
}

case ${1-} in
  up) up ;;
  image) build_image "${@:2}" ;;
  run) run_on_node "${@:2}" ;;
  down) down ;;
  *)
    sed -n '2,/^source/s/^# \?//p' "$0"
    exit 2
    ;;
esac
