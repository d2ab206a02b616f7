#!/usr/bin/env bash
# Usage: bootstrap.sh [--yes]
# Creates a new, empty cluster on a chart that is already installed, and needs no Helm.
# It refuses if the cluster has existed before.
source "$(dirname "$0")/lib/common.sh"

# The control key `bootstrap` is "pending" until a cluster exists, and "finished" from then on.
# `quorate init` alone cannot tell a new release from one that has lost all its volumes.

# Identifies the volumes that exist with either replica count.
volume_uids() { kubectl get pvc "data-$RELEASE-"{0,1,2} -o 'jsonpath={.items[*].metadata.uid}'; }

# Also succeeds if the cluster exists, because an attempt can take effect without reporting it.
create_cluster() {
  local pod=$RELEASE-0 deletion
  # A terminating pod may have an outdated list of peers.
  if deletion=$(kubectl get pod "$pod" -o 'jsonpath={.metadata.deletionTimestamp}') &&
    [[ -z $deletion ]] && contains "$(running_pods)" "$pod"; then
    if quorate_tls "$pod" init "$LOCAL_REPLICA"; then return 0; fi
    if status_json "$pod" | jq -e .clusterID >/dev/null; then return 0; fi
  fi
  are_ready "$pods"
}

refuse() {
  set_control bootstrap=finished bootstrapVolumes=
  fail "$1 Check it with status.sh. If its data is lost, use restore.sh. To start over with an" \
    'empty cluster, see docs/operations/kubernetes.md#uninstall.'
}

(($# == 0)) || usage
load_release
bootstrap=$(control bootstrap)
ready=$(ready_pods)
[[ $bootstrap == pending || -z $bootstrap$ready ]] || refuse 'this cluster has existed before.'
[[ -n $bootstrap ]] ||
  confirm 'This creates a new, empty cluster. To bring back an earlier one, use restore.sh instead.'

if [[ -z $ready ]]; then
  wait_for 'the volume claims' volume_uids
  volumes=$(volume_uids)
  # An interrupted attempt may have formed a cluster, which has since lost its volumes.
  previous_volumes=$(control bootstrapVolumes)
  [[ -z $previous_volumes || $volumes == "$previous_volumes" ]] ||
    refuse 'the volumes have changed since the last attempt, so this cluster may have existed before.'
  set_control bootstrap=pending "bootstrapVolumes=$volumes"
  # An earlier attempt may have left pods that cannot start, for example with a mistyped image.
  find_outdated_pods
  for pod in $outdated; do restart_pod "$pod"; done
  wait_for 'the cluster to form' create_cluster
fi
set_control bootstrap=finished bootstrapVolumes=
log 'The cluster exists, and the replicas join it even if this script stops'
rolling_restart
log 'Done'
