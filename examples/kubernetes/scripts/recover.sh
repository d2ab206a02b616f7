#!/usr/bin/env bash
# Usage: recover.sh [--yes] SURVIVOR [ABANDONED_POD...]
# After a majority of the volumes is permanently lost, rebuilds the cluster from the pod SURVIVOR.
# Writes that had not reached it are lost. Data on the other volumes is set aside, not deleted.
# A volume counts as lost only if it is empty or its pod is listed as abandoned.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/maintenance.sh"

refuse() {
  cancel_procedure
  fail "$@"
}

# last_entry POD: prints "TERM INDEX" from the log or newest snapshot, or nothing without data.
last_entry() {
  local entry snapshots
  entry=$(quorate "$1" log "$DATA_DIR" --last 1 --json |
    jq -r '.entries[] | "\(.term) \(.index)"') || return 1
  # Snapshots are named TERM-INDEX-TIME.
  snapshots=$(kubectl exec "$1" -c replica -- ls "$DATA_DIR/snapshots" |
    sed -En 's/^([0-9]+)-([0-9]+)-[0-9]+$/\1 \2/p') || return 1
  newest_of "$entry" "$snapshots"
}

newest_of() { printf '%s\n' "$@" | sort -k1,1n -k2,2n | tail -n 1; }

# Reads the volumes themselves, because an unreachable replica may still have its data.
compare_volumes() {
  local pod files entry own='' found=() newest
  for pod in $(pods_except "$abandoned"); do
    log "Verifying the volume of $pod"
    files=$(kubectl exec "$pod" -c replica -- sh -c "mkdir -p -m 700 $DATA_DIR && ls $DATA_DIR")
    [[ -n $files ]] || continue
    # `quorate recover` verifies the survivor, and accepts corruption that a snapshot covers.
    [[ $pod == "$survivor" ]] || quorate "$pod" verify "$DATA_DIR" >&2 ||
      refuse "$pod failed verification, but may have newer writes. To abandon them, add $pod" \
        'to the arguments.'
    entry=$(last_entry "$pod") || refuse "cannot read the log of $pod"
    [[ -z $entry ]] || found+=("$entry $pod")
    [[ $pod != "$survivor" ]] || own=$entry
  done
  ((${#found[@]} > 0)) || refuse 'no volume has data: use restore.sh'
  ((${#found[@]} * 2 <= replicas)) ||
    refuse "${#found[@]} of $replicas volumes have data, which is a quorum: check the pods' logs"
  newest=$(newest_of "${found[@]}")
  [[ $own == "${newest% *}" ]] || refuse "${newest##* } has the newest data: recover from that pod"
}

rewrite_volumes() {
  local pod output previous_phase=$phase
  enter_phase rewriting
  if ! output=$(quorate_tls "$survivor" recover "$DATA_DIR" --yes 2>&1); then
    # Only an explicit refusal of the first attempt proves that no recovery request was written.
    # Exit code 1 is not enough: kubectl also uses it when the connection is lost.
    if [[ $previous_phase == stopping && $output == *refused:* ]]; then cancel_procedure; fi
    fail "cannot recover $survivor: $output"
  fi
  for pod in $(pods_except "$survivor"); do set_data_aside "$pod"; done
}

(($# > 0)) || usage
survivor=$1
abandoned=${*:2}
requested="recover.sh $survivor"
load_release
for pod in "$@"; do require_pod_name "$pod"; done
load_procedure

if [[ $procedure != "$requested" || $phase == finished ]]; then
  require_no_unfinished_procedure
  procedure=$requested
  phase=stopping
fi

if [[ $phase == stopping ]]; then
  if is_accepting_writes; then
    fail 'the cluster is accepting writes, so it needs no recovery.' \
      'If an earlier attempt was interrupted, run cancel.sh.'
  fi
  confirm "This rebuilds the cluster from $survivor. Writes that had not reached it are lost."
fi

if [[ $phase != starting ]]; then
  stop_replicas
  if [[ $phase == stopping ]]; then compare_volumes; fi
  rewrite_volumes
  enter_phase starting
fi
start_new_cluster
