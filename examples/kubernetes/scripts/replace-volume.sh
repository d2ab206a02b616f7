#!/usr/bin/env bash
# Usage: replace-volume.sh [--yes] POD...
# Deletes each pod's volume in turn, removes the member, and waits until the replica has rejoined
# the cluster on a new volume.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/maintenance.sh"

# is_volume_deleted POD: the deletion has finished and, if the pod exists, it has a new volume.
is_volume_deleted() {
  local claim
  claim=$(kubectl get pvc "data-$1" --ignore-not-found \
    -o 'jsonpath={.metadata.name}{.metadata.deletionTimestamp}') || return 1
  if contains "$pods" "$1"; then [[ $claim == "data-$1" ]]; else [[ -z $claim ]]; fi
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

# is_empty_voter POD REPORT: the replica runs without data, and the other voters have a leader.
is_empty_voter() {
  jq -e --arg id "$1" '.leader and any(.servers[]; .id == $id and .isVoter and .role == "EMPTY")' \
    <<<"$2" >/dev/null
}

# can_delete_volume POD OTHER_PODS: an empty voter does not contribute to the quorum, so it need not
# wait for the other pods. An unfinished procedure may have stopped some of them.
can_delete_volume() {
  local report
  if report=$(status_json "$1") && is_empty_voter "$1" "$report"; then
    check 'input | .findings[] | select(.code | IN("committed-conflict", "two-clusters", "two-leaders")).cause' \
      <<<"$report"
    return
  fi
  if contains "$held" "$1"; then are_serving_without_held "$2" strict; else are_serving "$2" strict; fi
}

# A new volume would not help a replica that ignores its volume.
require_correct_path() {
  local report entry
  report=$(status_json "$1") && is_empty_voter "$1" "$report" || return 0
  entry=$(last_entry "$1") || fail "$1 runs without data, and $DATA_DIR on its volume cannot be read."
  [[ -z $entry ]] ||
    fail "$1 runs without data, although its volume has data in $DATA_DIR. Make the image use" \
      'DATA_DIR, and apply it with upgrade.sh.'
}

# rejoin POD: succeeds once the replica has caught up. The leader refuses an empty voter until it is
# removed. Call this only after the old volume is gone, because starting on it could now lose writes.
rejoin() {
  local report
  report=$(status_json "$1") || { are_ready "$1"; return 1; }
  if is_empty_voter "$1" "$report"; then
    quorate_tls "$(jq -r .leader <<<"$report")" members remove "$LOCAL_REPLICA" "$1" --yes >/dev/null &&
      echo "removed the empty voter $1"
    return 1
  fi
  # shellcheck disable=SC2016
  check --arg id "$1" 'input | select(.leader and any(.servers[]; .id == $id and .isVoter and .isWorking) | not)
    | "\($id) has not rejoined"' <<<"$report" || return 1
  # In a restored cluster, no replica is ready until all have joined.
  are_ready "$1" ||
    { [[ -n $held$unready ]] && jq -e 'any(.findings[]; .code == "not-bootstrapped")' <<<"$report" >/dev/null; }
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
  wait_for "all replicas other than $pod$unready to be healthy" \
    can_delete_volume "$pod" "$(pods_except "$pod" "$unready" "$held")"
  require_correct_path "$pod"
  log "Deleting the volume of $pod"
  kubectl delete "pvc/data-$pod" "pod/$pod" --ignore-not-found --wait=false >/dev/null
  wait_for "a new volume for $pod" is_volume_deleted "$pod"
  release_pod "$pod"
  if contains "$pods" "$pod"; then wait_for "$pod to catch up" rejoin "$pod"; fi
done
log 'Done'
