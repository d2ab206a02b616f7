#!/usr/bin/env bash
# Usage: replace-volume.sh [--yes] POD...
# Deletes each pod's volume in turn, and waits until the replica has caught up on a new one.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/maintenance.sh"

volume_uid() { kubectl get pvc "data-$1" --ignore-not-found -o 'jsonpath={.metadata.uid}'; }

# is_volume_deleted POD OLD_UID: for a pod that exists, also waits for its new volume.
is_volume_deleted() {
  local uid
  uid=$(volume_uid "$1") || return 1
  if contains "$pods" "$1"; then [[ -n $uid && $uid != "$2" ]]; else [[ -z $uid ]]; fi
}

# Lets an abandoned pod leave maintenance mode, once its old data is gone.
release_pod() {
  local maintenance
  contains "$held" "$1" || return 0
  held=$(except "$held" "$1" | xargs)
  maintenance=$(control maintenance)
  set_control "abandoned=$held" "maintenance=$(except "$maintenance" "$1" | xargs)"
  switch_pods "$1 to leave maintenance mode"
}

(($# > 0)) || usage
load_release
load_volumes "$@"
load_procedure
[[ ! $phase =~ stopping|rewriting ]] ||
  fail "\"$procedure\" is unfinished: run it again with $* added to its arguments, or run cancel.sh"
confirm "This deletes the volumes of: $*"

stop_tools_pods
advice='If the other replicas cannot form a quorum, use recover.sh or restore.sh.'

# Unready replicas go first, and do not wait for each other as long as the rest form a quorum.
unready='' ready=''
for pod in "$@"; do
  if are_ready "$pod" >/dev/null; then ready+=" $pod"; else unready+=" $pod"; fi
done

for pod in $unready $ready; do
  unready=${unready#" $pod"}
  old_uid=$(volume_uid "$pod")
  if contains "$held" "$pod"; then are_healthy=are_serving_without_held; else are_healthy=are_serving; fi
  wait_for "all replicas other than $pod$unready to be healthy" \
    "$are_healthy" "$(pods_except "$pod" "$unready" "$held")" strict
  log "Deleting the volume of $pod"
  kubectl delete "pvc/data-$pod" "pod/$pod" --ignore-not-found --wait=false >/dev/null
  wait_for "a new volume for $pod" is_volume_deleted "$pod" "$old_uid"
  release_pod "$pod"
  wait_for "$pod to catch up" are_serving_without_held "$(pods_except "$unready" "$held")"
done
log 'Done'
