# shellcheck shell=bash disable=SC2154 # common.sh sets the variables.
# Offline work on the volumes, for restores and recovery.
#
# Each phase is recorded in the ConfigMap RELEASE-procedure before it begins:
#   stopping   No volume has been changed yet, so cancel.sh can restart the old cluster.
#   rewriting  All replicas are stopped, so this phase can safely be repeated.
#   starting   The new cluster may have accepted writes. A rerun must not touch the volumes.
#   finished

DATA_DIR=/data/replica

# enter_phase PHASE
enter_phase() {
  phase=$1
  kubectl create configmap "$RELEASE-procedure" --dry-run=client -o json \
    --from-literal "procedure=$procedure" --from-literal "phase=$phase" |
    kubectl apply -f - >/dev/null
}

# set_maintenance true|false: recreates all pods that are not yet in that mode.
set_maintenance() {
  set_guarded_value "maintenance=$1"
  restart_outdated_pods
}

are_all_idle() {
  # shellcheck disable=SC2016
  kubectl get pods,pvc -l "$REPLICA_LABELS" -o json | check --arg pods "$pods" '
    input.items | map(select(.kind == "Pod")) as $found
    | (.[].metadata | select(.deletionTimestamp) | "\(.name) is terminating"),
      ((($pods | split("\n")) - [$found[].metadata.name])[] | "\(.) does not exist"),
      ($found[]
        | select(.status.phase != "Running" or
          all(.spec.containers[]; .command != ["sleep", "infinity"]))
        | "\(.metadata.name) is not idle yet")'
}

is_accepting_writes() {
  local running pod report
  running=$(running_pods) || fail 'cannot list the pods'
  for pod in $running; do
    report=$(status_json "$pod") || continue
    if jq -e '.health | IN("HEALTHY", "AT RISK")' <<<"$report" >/dev/null; then return 0; fi
  done
  return 1
}

can_recreate_pods() {
  are_volumes_kept || return 1
  kubectl get pods -l "$REPLICA_LABELS" -o json | check '
    input.items[]
    | if .metadata.deletionTimestamp then "\(.metadata.name) is terminating"
      else select(.spec.nodeName == null) | "\(.metadata.name) is not scheduled" end'
}

stop_replicas() {
  wait_for 'all pods to be safe to recreate' can_recreate_pods
  [[ $phase == rewriting ]] || enter_phase stopping
  log 'Stopping all replicas'
  set_maintenance true
  wait_for 'all pods to be idle' are_all_idle
}

# Requires that no volume has been changed.
cancel_procedure() {
  enter_phase stopping
  set_maintenance false
  kubectl delete configmap "$RELEASE-procedure" >/dev/null
  log 'Cancelled. The replicas are starting with their data unchanged.'
}

start_new_cluster() {
  log 'Starting all replicas'
  set_maintenance false
  wait_for_all_replicas
  enter_phase finished
  log "Done. Any previous data is in $DATA_DIR/aside on each volume until you delete it."
}

# set_data_aside POD
set_data_aside() {
  local output cluster_id
  log "Setting aside the data of $1"
  kubectl exec "$1" -c replica -- mkdir -p -m 700 "$DATA_DIR"
  # If the volume has data, this attempt is refused with the cluster ID that confirms the reset.
  if output=$(quorate_tls "$1" reset "$DATA_DIR" 2>&1); then return; fi
  [[ $output =~ --accept-data-loss[[:space:]]+([[:alnum:]]+) ]] || fail "cannot reset $1: $output"
  cluster_id=${BASH_REMATCH[1]}
  quorate_tls "$1" reset "$DATA_DIR" --accept-data-loss "$cluster_id" | sed -n '/^moved:/p'
}
