# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with the other files.
# Health checks. PODS has one name per line. A failed check prints its reasons.

# check JQ_ARGUMENT...: fails if the filter, which reads its JSON with `input`, prints anything.
check() {
  local problems
  problems=$(jq -nr "$@") || return 1
  [[ -n $problems ]] || return 0
  echo "${problems//$'\n'/; }"
  return 1
}

# Prints the scheduler's reason for each replica or temporary pod that it cannot place.
are_scheduled() {
  # shellcheck disable=SC2016
  kubectl get pods --field-selector spec.nodeName= -o json | check --arg release "$RELEASE" '
    [input.items[] | .metadata.name as $pod | select($pod | test("^\($release)-([0-9]+$|tools-)"))
      | .status.conditions[]? | select(.reason == "Unschedulable")
      | "\($pod) cannot be scheduled: \(.message | split(". ")[0])"]
    | .[], (select(any(contains("topology spread")))
      | "each replica needs its own node: add or uncordon one, or set allowSharedNodes=true " +
        "(see docs/operations/kubernetes.md#replica-placement)")'
}

# A deleted claim keeps its data only until its pod stops.
are_volumes_kept() {
  kubectl get pvc -l "$REPLICA_LABELS" -o json | check '
    [input.items[].metadata | select(.deletionTimestamp).name] | select(length > 0)
    | "stopping a pod would complete the deletion of \(join(", ")): run backup.sh now, " +
      "then, for one of those pods at a time, delete the pod and run replace-volume.sh on it"'
}

# are_ready PODS: a replica still looks healthy while its pod or volume is being deleted.
are_ready() {
  # shellcheck disable=SC2016
  kubectl get pods,pvc -l "$REPLICA_LABELS" -o json | check --arg pods "$1" '
    INDEX(input.items[]; .metadata.name) as $objects | $pods | split("\n")[]
    | if $objects["data-\(.)"].metadata.deletionTimestamp then "the volume of \(.) is being deleted"
      elif $objects[.] == null then "\(.) does not exist"
      elif $objects[.].metadata.deletionTimestamp then "\(.) is terminating"
      elif any($objects[.].status.conditions[]?; .type == "Ready" and .status == "True") then empty
      else "\(.) is not ready (\($objects[.].status
        | first((.initContainerStatuses, .containerStatuses)[0].state.waiting.reason // empty)
          // .phase))" end'
}

# are_serving PODS [strict]: PODS are up-to-date voters that form a quorum without anyone else.
# With `strict`, they must also have no finding that casts doubt on their data.
are_serving() {
  local report pod
  are_ready "$1" || return 1
  pod=$(first "$1")
  report=$(status_json "$pod") || { echo "$pod reports no status" && return 1; }
  # shellcheck disable=SC2016
  check --arg pods "$1" --arg mode "${2-}" '
    ($pods | split("\n")) as $pods | input | [.servers[] | select(.isVoter)] as $voters
    | (select(.health | IN("HEALTHY", "AT RISK") | not) | "the cluster is \(.health)"),
      (($pods - [$voters[] | select(.isWorking and .isServing).id])[]
        | "\(.) is not a serving voter"),
      (select(($pods | length) * 2 <= ($voters | length))
        | "\($pods | length) of \($voters | length) voters are not a quorum"),
      (.findings[] | select(
        (.code | IN("committed-conflict", "two-clusters", "two-leaders")) or
        ($mode == "strict" and (.id | IN($pods[])) and
          (.code | IN("certificate-expiring", "crash-loop", "disk-low") | not))
      ).cause)' <<<"$report"
}

wait_for_all_replicas() { wait_for "all $replicas replicas to serve" are_serving "$pods"; }
