# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with the other files.
# Offline work on the volumes, for restores and recovery. It uses these keys of RELEASE-control:
#
#   maintenance  The pods that idle in their init container instead of starting a replica, or "all".
#   abandoned    The pods that must stay in maintenance mode until their volumes are replaced.
#   procedure    The last restore or recovery.
#   aside        The directory to which it moves each volume's data.
#   survivor     The pod on which it runs `quorate recover`.
#   phase        stopping   No volume has been changed.
#                rewriting  No replica has run since the changes began, so they can be rolled back.
#                starting   The new cluster may have accepted writes. A rerun must keep them.
#                finished

DATA_DIR=/data/replica
# How long to wait for a pod that may never start.
PATIENCE_SECONDS=90
# By ordinal, the temporary pods that mount the volumes that have no pod.
tools_pods=()

# load_volumes ABANDONED_POD...: sets `volumes`, `held` and `abandoned`, all as lists of pod names.
# After an interrupted scale-down, some of the volumes have no pod.
load_volumes() {
  local pod claims
  claims=$(kubectl get pvc -l "$REPLICA_LABELS" -o name)
  held=$(control abandoned)
  volumes=$(printf '%s\n' "$pods" "$claims" "${held// /$'\n'}" | sed 's|.*/data-||; /^$/d' | sort -u)
  for pod in "$@"; do require_pod_name "$pod" "$volumes"; done
  abandoned="$* $held"
}

# --- Stopping and starting ---

# Prints each pod's name and state.
pod_states() {
  kubectl get statefulset,pods -l "$REPLICA_LABELS" -o json | jq -r '
    def is($type): any(.status.conditions[]?; .type == $type and .status == "True");
    (.items[] | select(.kind == "StatefulSet").status.updateRevision) as $revision
    | .items[] | select(.kind == "Pod")
    | [.status.initContainerStatuses[]? | select(.name == "maintenance").state][0] as $init
    | .metadata.name + " " +
      if .metadata.deletionTimestamp then "terminating"
      elif $init.running then "initializing"
      elif .metadata.labels["controller-revision-hash"] != $revision and (is("Ready") | not)
        then "outdated"
      elif is("Initialized") then "started"
      else "pending (\($init.waiting.reason // .status.conditions[0].reason // "starting"))" end'
}

is_idle() { kubectl exec "$1" -c maintenance -- sh -c 'test -e /tmp/idle' 2>/dev/null; }

# are_pods_switched MAINTENANCE GIVE_UP_SECONDS: recreates each pod that is in the wrong mode.
# That can take several attempts, because a node may start a pod with an outdated ConfigMap.
are_pods_switched() {
  local states pod state wanted result=0
  states=$(pod_states) || return 1
  for pod in $pods; do
    state=$(sed -n "s/^$pod //p" <<<"$states")
    if [[ $state == initializing ]] && is_idle "$pod"; then state=idle; fi
    if contains "$1" all || contains "$1" "$pod"; then wanted=idle; else wanted=started; fi
    case $state in
      "$wanted") continue ;;
      idle | started | outdated) restart_pod "$pod" ;;
      pending*)
        if [[ $wanted == started ]] || contains "$abandoned" "$pod"; then
          [[ $state != *Unschedulable* && $SECONDS -lt $2 ]] || continue
        fi
        echo "$pod is $state"
        ;;
      *) echo "$pod is ${state:-missing}" ;;
    esac
    result=1
  done
  return $result
}

switch_pods() {
  local maintenance
  maintenance=$(control maintenance)
  wait_for "$1" are_pods_switched "$maintenance" $((SECONDS + PATIENCE_SECONDS))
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
  # shellcheck disable=SC2016
  kubectl get pods -l "$REPLICA_LABELS" -o json | check --arg abandoned "$abandoned" '
    input.items[] | .metadata.name as $name
    | if .metadata.deletionTimestamp then "\($name) is terminating"
      else select(.spec.nodeName == null and ($name | IN($abandoned | splits("\\s")) | not))
        | "\($name) is not scheduled" end'
}

# Stops all replicas for `procedure`, and rolls back any unfinished changes to the volumes.
stop_replicas() {
  local pod maintenance
  local advice="If a pod's volume is unusable, add that pod to the arguments to abandon it.
If a pod stays terminating because its node is dead, power the node off and delete it.
If the image cannot start, correct it with upgrade.sh or your GitOps tool."
  wait_for 'all pods to be safe to recreate' can_recreate_pods
  [[ $phase == rewriting ]] || phase=stopping
  maintenance=$(control maintenance)
  log 'Stopping all replicas'
  set_control "procedure=$procedure" "phase=$phase" "maintenance=all ${maintenance#all }"
  switch_pods 'all pods to be idle'
  container=maintenance
  stop_tools_pods
  for pod in $(except "$volumes" "$pods" "$abandoned"); do
    start_tools_pod "{\"persistentVolumeClaim\": {\"claimName\": \"data-$pod\"}}"
    tools_pods[${pod##*-}]=$tools_pod
  done
  if [[ $phase == rewriting ]]; then roll_back "$(except "$volumes" "$held")"; fi
}

# Requires the phase `stopping`.
cancel_procedure() {
  local maintenance
  maintenance=$(control maintenance)
  set_control "maintenance=${maintenance#all }"
  switch_pods 'the pods to leave maintenance mode'
  set_control procedure= phase=
  log 'Canceled. The replicas are starting with their previous data.'
}

refuse() {
  cancel_procedure
  fail "$@"
}

finish_rewriting() { set_control phase=starting "abandoned=$held" "maintenance=$held"; }

# are_serving_without_held PODS [strict]: like are_serving, but also accepts a restored cluster that
# has a leader and waits for a held pod. It accepts no writes until every replica has joined.
are_serving_without_held() {
  if are_serving "$@"; then return 0; fi
  [[ $(except "$pods" "$held") != "$pods" ]] && status_json "$(first "$1")" |
    jq -e '.leader and any(.findings[]; .code == "not-bootstrapped")' >/dev/null
}

start_new_cluster() {
  local started
  local advice='If a volume has failed, use replace-volume.sh. If it had the only copy of the data,
use recover.sh with another survivor, or restore.sh.'
  log 'Starting all replicas'
  container=replica
  switch_pods 'the pods to leave maintenance mode'
  started=$(except "$pods" "$held")
  wait_for "all $(grep -c . <<<"$started") replicas to serve" are_serving_without_held "$started"
  set_control phase=finished aside= survivor=
  log 'Done. Any previous data is in /data/aside on each volume until you delete it.'
  [[ -z $held ]] || log "Now run \"replace-volume.sh $held\". A restored cluster accepts no writes" \
    'until all its replicas have joined.'
}

# --- The stopped volumes ---

# host POD: prints the pod in which that volume is mounted.
host() { echo "${tools_pods[${1##*-}]:-$1}"; }

# on_volume POD SCRIPT
on_volume() { kubectl exec "$(host "$1")" -c "$container" -- sh -ec "$2"; }

# last_entry POD: prints "TERM INDEX" from the log or newest snapshot, or nothing without data.
last_entry() {
  local entry snapshots
  entry=$(quorate "$(host "$1")" log "$DATA_DIR" --last 1 --json |
    jq -r '.entries[] | "\(.term) \(.index)"') || return 1
  # Snapshots are named TERM-INDEX-TIME.
  snapshots=$(on_volume "$1" "ls $DATA_DIR/snapshots" |
    sed -En 's/^([0-9]+)-([0-9]+)-[0-9]+$/\1 \2/p') || return 1
  newest_of "$entry" "$snapshots"
}

newest_of() { printf '%s\n' "$@" | sort -k1,1n -k2,2n | tail -n 1; }

# read_volumes PODS [UNVERIFIED_POD]: sets three lists of pods. `intact` have data, `newest` are
# those of them with the most recent log, and `corrupt` have volumes that cannot be read.
read_volumes() {
  local pod files entry entries=''
  corrupt=''
  for pod in $1; do
    log "Verifying the volume of $pod"
    if files=$(on_volume "$pod" "[ ! -e $DATA_DIR ] || ls $DATA_DIR") && [[ -z $files ]]; then
      continue
    elif { [[ $pod == "${2-}" ]] || quorate "$(host "$pod")" verify "$DATA_DIR" >&2; } &&
      entry=$(last_entry "$pod"); then
      [[ -z $entry ]] || entries+="$entry $pod"$'\n'
    else
      corrupt+=" $pod"
    fi
  done
  entry=$(newest_of "$entries")
  intact=$(cut -d ' ' -f 3 <<<"$entries")
  newest=$(sed -n "s/^${entry% *} //p" <<<"$entries")
}

# hold POD: keeps an abandoned pod from starting with data that the scripts could not put in order.
hold() {
  contains "$abandoned" "$1" ||
    fail "cannot change the volume of $1. To abandon it, add $1 to the arguments."
  log "$1 stays in maintenance mode"
  contains "$held" "$1" || held="${held:+$held }$1"
}

# begin_rewriting SURVIVOR: SURVIVOR is empty for a restore. From now on, the cluster has existed.
begin_rewriting() {
  aside=/data/aside/$(date -u +%Y%m%dT%H%M%SZ)
  set_control phase=rewriting "aside=$aside" "survivor=$1" bootstrap=finished
}

# schedule_recovery POD: at its next start, that replica becomes the only member of a new cluster.
# All replicas are stopped, so any member that answered would belong to another release. `--copy`
# skips asking them.
schedule_recovery() {
  local output
  output=$(quorate "$1" recover "$DATA_DIR" --copy 2>&1) ||
    fail "cannot recover $1: $output"$'\n''Run this script again, or run cancel.sh.'
}

# cancel_recovery POD: succeeds if no recovery is pending afterward.
cancel_recovery() {
  quorate "$1" recover "$DATA_DIR" --cancel >/dev/null 2>&1 ||
    [[ $(quorate "$1" recover "$DATA_DIR" --cancel --dry-run --json | jq .isPending) == false ]]
}

# set_data_aside PODS: moves each data directory with one atomic rename.
set_data_aside() {
  local pod
  for pod in $1; do
    log "Setting aside the data of $pod"
    if on_volume "$pod" "umask 077; mkdir -p $DATA_DIR /data/aside; mv -T $DATA_DIR $aside
      sync /data /data/aside"; then
      held=$(except "$held" "$pod" | xargs)
    else
      hold "$pod"
    fi
  done
}

# roll_back PODS: puts back the data that was set aside. What it deletes in exchange is a copy of a
# backup on which no replica has run, or a directory without data.
roll_back() {
  local pod survivor
  aside=$(control aside)
  survivor=$(control survivor)
  log 'Rolling back the unfinished changes to the volumes'
  for pod in $1; do
    on_volume "$pod" "[ -e '$aside' ] || exit 0
      rm -rf $DATA_DIR; mv -T $aside $DATA_DIR; sync /data /data/aside" || hold "$pod"
    if [[ $pod == "$survivor" ]] && ! on_volume "$pod" "test ! -e $DATA_DIR/raft" 2>/dev/null; then
      cancel_recovery "$pod" || hold "$pod"
    fi
  done
  phase=stopping
  set_control phase=stopping aside= survivor= "abandoned=$held" "maintenance=all $held"
}
