#!/usr/bin/env bash
# Usage: recover.sh [--yes] [--copy] SURVIVOR [ABANDONED_POD...]
# After a majority of the volumes is permanently lost, rebuilds the cluster from the pod SURVIVOR.
# Writes that had not reached it are lost. Data on the other volumes is set aside, not deleted.
# A volume counts as lost only if it is empty or its pod is listed as abandoned.
# Pass --copy if the volumes are copies of another release's, which is then never contacted.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/maintenance.sh"

# Reads the volumes themselves, because an unreachable replica may still have its data.
require_newest_data() {
  local pod candidates previous
  candidates=$(except "$volumes" "$abandoned")
  # `quorate recover` verifies the survivor, and accepts corruption that a snapshot covers.
  read_volumes "$candidates" "$survivor"
  previous=$(control survivor)
  if [[ -z $intact$corrupt && -n $previous ]]; then
    log "The last recovery lost $previous before any other replica had copied its data"
    for pod in $abandoned; do hold "$pod"; done
    # If this is interrupted, the next script must finish the rollback before it compares volumes.
    set_control phase=rewriting "abandoned=$held"
    roll_back "$candidates"
    read_volumes "$candidates" "$survivor"
  fi
  ! contains "$corrupt" "$survivor" || refuse "$survivor failed verification. $INSTEAD"
  [[ -z $corrupt ]] || refuse "${corrupt# } failed verification, but may have newer writes." \
    "To abandon them, add$corrupt to the arguments."
  [[ -n $intact ]] || refuse 'no volume has data: use restore.sh'
  if contains "$newest" "$survivor"; then return; fi
  pod=$(first "$newest")
  ! contains "$pods" "$pod" || refuse "$pod has the newest data: recover from that pod"
  refuse "the volume of $pod has the newest data, but no pod. To abandon its newer writes, add" \
    "$pod to the arguments. The volume is then left as it is."
}

# The pod count says nothing about the membership, so this reads the survivor's configuration.
require_lost_quorum() {
  local report others pod voters=1 usable=1
  report=$(quorate_tls "$survivor" recover "$DATA_DIR" --dry-run --json) ||
    refuse "cannot recover $survivor, for the reason above."$'\n'"$INSTEAD"$'\n'"$IF_COPIED"
  if [[ $(jq 'all(.otherMembers[]; .isReachable)' <<<"$report") == true ]]; then return; fi
  others=$(jq -r '.otherMembers[] | select(.isVoter and (.isReachable | not)).id' <<<"$report")
  for pod in $others; do
    voters=$((voters + 1))
    if contains "$pods" "$pod" && contains "$intact" "$pod"; then usable=$((usable + 1)); fi
  done
  if ((usable * 2 <= voters)); then return; fi
  refuse "$usable of $voters voters have their data and a pod, which is a quorum. They will elect" \
    'a leader once they can reach each other: check status.sh and their logs. If one of them can' \
    'no longer start or vote, add it to the arguments.'$'\n'"$IF_COPIED"
}

is_copy=false
if [[ ${1-} == --copy ]]; then
  is_copy=true
  shift
fi
(($# > 0)) || usage
survivor=$1
INSTEAD="Recover from another pod and list $survivor as abandoned, or use restore.sh."
IF_COPIED="If the volumes are copies from another release, run \"recover.sh --copy $survivor\"."
load_release
require_pod_name "$survivor"
load_volumes "${@:2}"
! contains "$abandoned" "$survivor" || fail "$survivor is abandoned. $INSTEAD"
load_procedure

if [[ $procedure != "recover.sh $survivor" || $phase != starting ]]; then
  ! is_accepting_writes || fail 'the cluster is accepting writes, so it needs no recovery.' \
    'For a lost volume, use replace-volume.sh. To see if a script is unfinished, run status.sh.'
  confirm "This rebuilds the cluster from $survivor. Writes that had not reached it are lost."
  procedure="recover.sh $survivor"
  stop_replicas
  require_newest_data
  $is_copy || require_lost_quorum
  begin_rewriting "$survivor"
  schedule_recovery "$survivor"
  set_data_aside "$(except "$volumes" "$survivor")"
  finish_rewriting
fi
start_new_cluster
