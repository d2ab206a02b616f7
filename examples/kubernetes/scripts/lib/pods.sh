# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with the other files.
# Lists and restarts the replicas' pods, and starts temporary ones.

# Prints the running replica pods, ready ones first.
running_pods() {
  kubectl get pods -l "$REPLICA_LABELS" -o json | jq -r '
    [.items[] | {name: .metadata.name, container: .status.containerStatuses[]?}
      | select(.container | .name == "replica" and .state.running)]
    | sort_by(.container.ready | not)[].name'
}

is_controller_current() {
  kubectl get statefulset "$RELEASE" -o json | check '
    input | select(.status.observedGeneration != .metadata.generation)
    | "it has not processed the latest change"'
}

# Sets `outdated` to the pods that predate the current pod template.
find_outdated_pods() {
  local revision
  wait_for 'the StatefulSet controller' is_controller_current
  revision=$(kubectl get statefulset "$RELEASE" -o 'jsonpath={.status.updateRevision}')
  outdated=$(kubectl get pods -l "$REPLICA_LABELS,controller-revision-hash!=$revision" \
    -o 'jsonpath={.items[*].metadata.name}')
}

# Prints the pods whose readiness probe succeeds.
ready_pods() {
  kubectl get pods -l "$REPLICA_LABELS" -o json | jq -r '.items[]
    | select(.metadata.deletionTimestamp == null)
    | select(any(.status.conditions[]?; .type == "Ready" and .status == "True")).metadata.name'
}

restart_pod() {
  log "Restarting $1"
  kubectl delete pod "$1" --ignore-not-found --wait=false >/dev/null
}

# Restarts each outdated pod while all other replicas are serving. Pods that are already unready
# restart first, without that check: they may need the new template to start at all.
rolling_restart() {
  local pod ready remaining=''
  are_volumes_kept >&2 || fail 'no replica was restarted'
  find_outdated_pods
  ready=$(ready_pods)
  for pod in $outdated; do
    if contains "$ready" "$pod"; then remaining+=" $pod"; else restart_pod "$pod"; fi
  done
  for pod in $remaining; do
    wait_for "all replicas other than $pod to serve" are_serving "$(pods_except "$pod")"
    restart_pod "$pod"
  done
  wait_for_all_replicas
}

# start_tools_pod VOLUME_JSON [POD_TEMPLATE_JSON]: starts an idle pod with the release's image and
# that volume at /data, for work that must not depend on a running replica. It takes its placement,
# user and annotations from the template, by default the replicas'. Sets `tools_pod`.
start_tools_pod() {
  tools_pod=$(kubectl get statefulset "$RELEASE" -o json |
    jq --argjson volume "$1" --argjson template "${2:-null}" --arg container "$container" '
    ($template // .spec.template) as $template | {
      apiVersion: "v1", kind: "Pod",
      metadata: {generateName: "\(.metadata.name)-tools-", labels: {"quorate/tools": .metadata.name},
        annotations: $template.metadata.annotations},
      spec: (.spec.template.spec + ($template.spec | {nodeSelector, tolerations, affinity, securityContext})
        | .containers[0].securityContext = $template.spec.containers[0].securityContext
        | del(.initContainers, .topologySpreadConstraints, .affinity.podAntiAffinity)
        | .restartPolicy = "Never" | .terminationGracePeriodSeconds = 1
        | .volumes += [{name: "data"} + $volume]
        | .containers[0] |= (del(.readinessProbe, .lifecycle)
          | .name = $container | .command = ["sleep", "7200"]))
    }' | kubectl create -f - -o name)
  trap stop_tools_pods EXIT
  wait_for "$tools_pod to start" is_tools_pod_running
}

is_tools_pod_running() {
  kubectl get "$tools_pod" -o json | check '
    input.status | select(.phase != "Running") | .containerStatuses[0].state.waiting.reason // .phase'
}

# Includes any that a killed script has left behind, because they would keep their volumes in use.
stop_tools_pods() { kubectl delete pods -l "quorate/tools=$RELEASE" --wait=false >/dev/null; }
