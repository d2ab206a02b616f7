# shellcheck shell=bash disable=SC2034
# Paths and helpers shared by the scripts in this directory.
set -euo pipefail

fail() {
  echo "error: $*" >&2
  exit 1
}

# Programs in this directory run as root, so another user must not have planted it.
KUBE_STATE=${KUBE_STATE:-${TMPDIR:-/tmp}/quorate-kubernetes}
mkdir -p "$KUBE_STATE"
[[ -O $KUBE_STATE && ! -L $KUBE_STATE ]] || fail "$KUBE_STATE is a link or belongs to another user"

HERE=$(dirname "$(realpath "$0")")
KUBE_STATE=$(realpath "$KUBE_STATE")
TOOLS=$KUBE_STATE/tools # Downloads, kept between runs.
LIVE=$KUBE_STATE/live   # Everything that belongs to the running cluster.

export KUBE_STATE KUBECONFIG=$LIVE/kubeconfig KUBECACHEDIR=$LIVE/cache
export PATH=$TOOLS/kube/bin:$TOOLS/usr/bin:$TOOLS/usr/sbin:$PATH

# retry COMMAND...: tries for about 90 seconds, and shows only the last attempt's output.
retry() {
  for _ in {1..180}; do
    if "$@" &>/dev/null; then return; fi
    sleep 0.5
  done
  "$@"
}
