#!/usr/bin/env bash
# Usage: bootstrap.sh [--yes]
# Creates a new, empty cluster on a chart that is already installed, and needs no Helm.
# It refuses if the cluster has existed before.
source "$(dirname "$0")/lib/common.sh"

# The control key `bootstrap` is "pending" until the first cluster has formed, and "false" from then
# on. It is "true", which allows the replicas to bootstrap, only while this script runs.

# Identifies the volumes that exist with either replica count.
volume_uids() { kubectl get pvc "data-$RELEASE-"{0,1,2} -o 'jsonpath={.items[*].metadata.uid}'; }

# Restarts each replica that started before it was allowed to bootstrap.
has_formed() {
  local pod ready running permission
  ready=$(ready_pods) && running=$(running_pods) || return 1
  [[ -z $ready ]] || return 0
  for pod in $running; do
    # shellcheck disable=SC2016 # The pod's shell expands the variable.
    permission=$(kubectl exec "$pod" -c replica -- sh -c 'echo "$BOOTSTRAP"' 2>/dev/null) || continue
    [[ $permission == true ]] || restart_pod "$pod"
  done
  are_ready "$pods"
}

refuse() {
  set_control bootstrap=false bootstrapVolumes=
  fail "$1 If its data is lost, use restore.sh. To start over with an empty cluster, see" \
    'docs/operations/kubernetes.md#uninstall.'
}

withdraw_permission() {
  set_control bootstrap=pending
  log 'The cluster is unfinished, and bootstrapping is disabled. Run the same command again.'
}

(($# == 0)) || usage
load_release
bootstrap=$(control bootstrap)
ready=$(ready_pods)
[[ $bootstrap != false && (-n $bootstrap || -z $ready) ]] || refuse 'this cluster has existed before.'
[[ -n $bootstrap ]] ||
  confirm 'This creates a new, empty cluster. To bring back an earlier one, use restore.sh instead.'

if [[ -z $ready ]]; then
  wait_for 'the volume claims' volume_uids
  volumes=$(volume_uids)
  # An interrupted attempt may have formed a cluster, which has since lost its volumes.
  previous_volumes=$(control bootstrapVolumes)
  [[ -z $previous_volumes || $volumes == "$previous_volumes" ]] ||
    refuse 'the volumes have changed since the last attempt, so this cluster may have existed before.'
  trap withdraw_permission EXIT
  set_control bootstrap=true "bootstrapVolumes=$volumes"
  # An earlier attempt may have left pods that cannot start, for example with a mistyped image.
  find_outdated_pods
  for pod in $outdated; do restart_pod "$pod"; done
  wait_for 'the cluster to form' has_formed
  trap - EXIT
fi
set_control bootstrap=false bootstrapVolumes=
log 'Bootstrapping is now disabled permanently'
rolling_restart
log 'Done'
