#!/usr/bin/env bash
# Usage: install.sh HELM_FLAG...      Example: install.sh --set image=registry.example/cfg:1
# Installs the chart with Helm, and creates a new cluster with bootstrap.sh.
# If the cluster has existed before, the replicas start from their volumes instead.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/helm.sh"

bootstrap=$(control bootstrap)
statefulset=$(kubectl get statefulset "$RELEASE" --ignore-not-found -o name)
volumes=$(kubectl get pvc -l "$REPLICA_LABELS" -o name)
previous_replicas=$(kubectl get configmap "$RELEASE-state" --ignore-not-found \
  -o 'jsonpath={.data.replicas}')

[[ -z $statefulset ]] || is_own_release ||
  fail "another tool has installed $RELEASE. To create its cluster, run bootstrap.sh."
if [[ -z $bootstrap$statefulset$volumes$previous_replicas ]]; then
  bootstrap=pending
  set_control bootstrap=pending
fi

if [[ $bootstrap == pending ]]; then
  helm_upgrade --install "$@"
  exec "$(dirname "$0")/bootstrap.sh"
fi

log 'This cluster has existed before, so no new one is created.' \
  'If its volumes are lost, use restore.sh.'
[[ -n $bootstrap ]] || log 'If you installed the chart directly to create a cluster, use bootstrap.sh.'
if [[ -n $statefulset ]]; then
  log 'The release is already installed, so its values stay unchanged. See upgrade.sh.'
else
  helm_upgrade --install ${previous_replicas:+--set "replicas=$previous_replicas"} "$@"
fi
load_release
require_no_unfinished_procedure
wait_for_all_replicas
set_control bootstrap=finished
log 'Done'
