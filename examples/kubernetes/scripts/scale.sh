#!/usr/bin/env bash
# Usage: scale.sh [--yes] 3|5 [HELM_FLAG...]
# Changes the number of replicas, or makes the membership and the pods match again.
# Scaling down deletes the volumes of the removed replicas.
# If another tool manages the release, the script waits for you to change `replicas` there.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/helm.sh"
source "$(dirname "$0")/lib/maintenance.sh"

FIRST_THREE=$(pod_names 3)

is_count_applied() {
  [[ $(applied replicas) == "$count" ]] && load_release && ((replicas == count))
}

apply_count() {
  set_control "scalingTo=$count" # The chart accepts no other count.
  if is_own_release; then
    helm_upgrade "$@" --set "replicas=$count"
  else
    wait_for "you to apply \"replicas: $count\" with the tool that manages $RELEASE" is_count_applied
  fi
  load_release
}

# has_left POD: only a cluster with a leader can tell.
has_left() {
  status_json "$RELEASE-0" | jq -e --arg id "$1" '.leader and all(.servers[]; .id != $id)' >/dev/null
}

remove_member() {
  has_left "$1" || quorate_tls "$RELEASE-0" members remove "$LOCAL_REPLICA" "$1" --yes
}

# stop_only PODS: starts all other pods.
stop_only() {
  set_control "maintenance=$1"
  switch_pods "${1:-no pod} to be in maintenance mode"
}

delete_volumes() {
  local pod
  for pod in "$@"; do
    kubectl delete pvc "data-$pod" --ignore-not-found --timeout "${TIMEOUT_SECONDS}s" >&2
  done
}

scale_up() {
  local pod claim
  # The volume of a former member may predate a restore.
  for pod in $(except "$RELEASE-3 $RELEASE-4" "$pods"); do
    claim=$(kubectl get pvc "data-$pod" --ignore-not-found -o name)
    if [[ -n $claim ]] && has_left "$pod"; then
      confirm "$pod is not a member. This deletes its outdated volume."
      delete_volumes "$pod"
    fi
  done
  # The quorum may depend on a voter that an interrupted scale-down has stopped.
  stop_only ''
  apply_count "$@"
  rolling_restart # Updates `peers`.
}

scale_down() {
  local pod stopped=''
  confirm "This removes $RELEASE-3 and $RELEASE-4, and deletes their volumes."
  for pod in "$RELEASE-4" "$RELEASE-3"; do
    if ! has_left "$pod"; then
      # If an earlier attempt stopped this voter, the quorum may now depend on it.
      are_serving "$FIRST_THREE" strict >/dev/null || stop_only "$stopped"
      wait_for 'the remaining replicas to be healthy' are_serving "$FIRST_THREE" strict
    fi
    # A removed replica would rejoin when Kubernetes restarts it, so it stops first. Its pod stays
    # unready until the count changes, which keeps the disruption budget from allowing an eviction.
    stopped="${stopped:+$stopped }$pod"
    contains "$(control maintenance)" "$pod" || set_control "maintenance=$stopped"
    switch_pods "$pod to stop"
    wait_for "the cluster to remove $pod" remove_member "$pod"
  done
  apply_count "$@"
  rolling_restart # Updates `peers`.
  wait_for 'the remaining replicas to be healthy' are_serving "$pods" strict
  delete_volumes "$RELEASE-3" "$RELEASE-4"
}

[[ ${1-} == [35] ]] || usage
count=$1
shift
load_release
require_no_unfinished_procedure
((replicas >= 3)) || fail "the StatefulSet has only $replicas pods: first run" \
  "\"kubectl -n $NAMESPACE scale statefulset $RELEASE --replicas $(applied replicas)\""
abandoned="$RELEASE-3 $RELEASE-4" # switch_pods need not wait for these to be scheduled.
advice='If a replica has lost its volume, run replace-volume.sh first.'
if ((count == 5)); then scale_up "$@"; else scale_down "$@"; fi
set_control scalingTo= maintenance=
log "Done. If you keep a values file, make sure that it has \"replicas: $count\"."
