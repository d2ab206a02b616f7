# shellcheck shell=bash
# Helm access. Only install.sh, upgrade.sh and scale.sh use it.

export HELM_DRIVER=secret # The scripts look for Helm's revisions in Secrets.
HELM_LABELS=owner=helm,name=$RELEASE

# Fails if the chart was applied without Helm, by Flux, or as a dependency of another chart.
is_own_release() {
  local revisions flux
  revisions=$(kubectl get secrets -l "$HELM_LABELS" -o name) || fail 'cannot list the Helm releases'
  flux=$(kubectl get statefulsets -l "$REPLICA_LABELS,helm.toolkit.fluxcd.io/name" -o name) ||
    fail 'cannot list the StatefulSets'
  [[ -n $revisions && -z $flux ]]
}

# helm_upgrade HELM_FLAG...: changes the given values and keeps all others.
helm_upgrade() {
  local output pending labels="$HELM_LABELS,status in (pending-install,pending-upgrade,pending-rollback)"
  command -v helm >/dev/null || fail 'helm is not installed'
  pending=$(kubectl get secrets -l "$labels" -o name)
  [[ -z $pending ]] || fail "another Helm operation is in progress. If it was killed, run" \
    "\"kubectl -n $NAMESPACE delete $pending\", then run this script again."
  if output=$(helm --kube-context "$KUBE_CONTEXT" --namespace "$NAMESPACE" upgrade "$RELEASE" \
    "$(dirname "$0")/../chart" --reset-then-reuse-values "$@" 2>&1); then return; fi
  echo "$output" >&2
  [[ $output != *'Apply failed with'*conflict* ]] ||
    fail 'another tool has changed the fields above. To overwrite them, run this script again with' \
      '--force-conflicts as the last argument. If an autoscaler manages the workers, add' \
      '"--set workers.autoscaled=true" instead.'
  fail 'Helm failed, and has not saved the values of this attempt. Correct the cause above, then' \
    'run this script again with all of those values.'
}
