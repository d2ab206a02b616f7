# shellcheck shell=bash
# Settings and health checks that all procedures share.
set -euo pipefail

log() { echo "==> $*" >&2; }

fail() {
  echo "error: $*" >&2
  exit 1
}

# Prints the calling script's header comment.
usage() {
  sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0" >&2
  echo 'Environment: NAMESPACE and RELEASE (required), TIMEOUT_SECONDS (per step; default 600)' >&2
  exit 2
}

[[ -n ${NAMESPACE-} && -n ${RELEASE-} ]] || usage
for argument in "$@"; do
  case $argument in
    -h | --help) usage ;;
    --dry-run*) fail 'the scripts have no dry run: use "helm upgrade --dry-run=server"' ;;
  esac
done
for program in kubectl jq openssl tar; do
  command -v "$program" >/dev/null || fail "$program is not installed"
done

is_confirmed=false advice=''
if [[ ${1-} == --yes ]]; then
  is_confirmed=true
  shift
fi

TIMEOUT_SECONDS=${TIMEOUT_SECONDS:-600}
CLI=node_modules/.bin/quorate
LOCAL_REPLICA=127.0.0.1:7400
REPLICA_LABELS=app.kubernetes.io/instance=$RELEASE,app.kubernetes.io/component=replica
# Pinned, so that switching contexts in another terminal cannot redirect a running procedure.
export KUBE_CONTEXT=${KUBE_CONTEXT:-$(command kubectl config current-context 2>/dev/null || true)}

kubectl() { command kubectl --context "$KUBE_CONTEXT" --namespace "$NAMESPACE" "$@"; }

# confirm WARNING
confirm() {
  local reply
  log "$1"
  if $is_confirmed; then return; fi
  [[ -t 0 ]] || fail 'there is no terminal to confirm on: pass --yes as the first argument'
  read -rp "Type the release name to continue ($RELEASE in $KUBE_CONTEXT/$NAMESPACE): " reply
  [[ $reply == "$RELEASE" ]] || fail 'cancelled'
}

# wait_for DESCRIPTION COMMAND...: retries COMMAND, and shows its output when that changes.
# `set -e` does not apply inside COMMAND, which must check each of its own steps.
# A caller can set `advice`, which is printed after a timeout.
wait_for() {
  local description=$1 deadline=$((SECONDS + TIMEOUT_SECONDS)) output previous=''
  shift
  log "Waiting for $description"
  until output=$("$@" 2>&1); do
    if [[ $output =~ Pending|scheduled ]]; then output+=$(echo && are_scheduled) || true; fi
    [[ $output == "$previous" ]] || echo "    $output" >&2
    previous=$output
    ((SECONDS < deadline)) ||
      fail "timed out waiting for $description. Look for the cause with status.sh," \
        "\"kubectl describe pod\" and \"kubectl logs\", then run this script again.${advice:+$'\n'$advice}"
    sleep 2
  done
}

# --- The release ---

# applied KEY: a release value as it was last applied. See templates/state.yaml.
applied() { kubectl get configmap "$RELEASE-state" -o "jsonpath={.data.$1}"; }

# pod_names COUNT
pod_names() { seq -f "$RELEASE-%g" 0 $(($1 - 1)); }

# The ConfigMap RELEASE-control belongs to the scripts. The chart does not render it, so neither Helm
# nor a GitOps controller can change it. Containers read it when they start.

# control KEY: prints nothing if the key or the ConfigMap does not exist.
control() { kubectl get configmap "$RELEASE-control" --ignore-not-found -o "jsonpath={.data.$1}"; }

# set_control KEY=VALUE...: changes all the keys atomically. An empty value deletes its key.
set_control() {
  local found patch
  found=$(kubectl get configmap "$RELEASE-control" --ignore-not-found -o name)
  [[ -n $found ]] || kubectl create configmap "$RELEASE-control" >/dev/null
  patch=$(jq -nc '{data: [$ARGS.positional[] | capture("(?<key>[^=]+)=(?<value>.+)?")] | from_entries}' \
    --args "$@")
  kubectl patch configmap "$RELEASE-control" --type merge --patch "$patch" >/dev/null
}

# Sets `replicas` and `pods` from the StatefulSet. The cluster's membership may differ from them.
load_release() {
  replicas=$(kubectl get statefulset "$RELEASE" -o json | jq '.spec.replicas // 1') ||
    fail "cannot read release $RELEASE in namespace $NAMESPACE"
  pods=$(pod_names "$replicas")
}

# contains LIST WORD
contains() { [[ " ${1//$'\n'/ } " == *" $2 "* ]]; }

# except LIST OTHER_LIST...: prints the words that are only in LIST, one per line.
except() {
  local word
  for word in $1; do contains "${*:2}" "$word" || echo "$word"; done
}

# pods_except POD...
pods_except() { except "$pods" "$@"; }

# require_pod_name NAME [PODS]
require_pod_name() {
  local names=${2:-$pods}
  grep -Fqx -- "$1" <<<"$names" || fail "expected one of ${names//$'\n'/, }, got $1"
}

# Sets `procedure` and `phase` from the record of the last restore or recovery, if there is one.
load_procedure() {
  procedure=$(control procedure)
  phase=$(control phase)
}

require_no_unfinished_procedure() {
  local bootstrap abandoned
  bootstrap=$(control bootstrap)
  [[ ! $bootstrap =~ pending|true ]] || fail 'bootstrapping is unfinished: run bootstrap.sh'
  load_procedure
  [[ $phase != starting ]] || fail "\"$procedure\" is unfinished: run it again"
  [[ ${phase:-finished} == finished ]] ||
    fail "\"$procedure\" is unfinished: run it again, or run cancel.sh"
  abandoned=$(control abandoned)
  [[ -z $abandoned ]] || fail "some volumes were abandoned: run \"replace-volume.sh $abandoned\""
}

# Compares the membership with the number of pods, unless no replica can report it.
require_finished_scaling() {
  local running report voters target maintenance remedy='run "scale.sh 3" or "scale.sh 5"'
  target=$(control scalingTo)
  maintenance=$(control maintenance)
  [[ $maintenance != all* ]] || fail 'all pods are in maintenance mode: run recover.sh or restore.sh'
  [[ -z $target$maintenance ]] || fail "scaling is unfinished: $remedy"
  running=$(running_pods)
  report=$(status_json "${running%%$'\n'*}") || return 0
  voters=$(jq '[.servers[] | select(.isVoter)] | length' <<<"$report")
  # Fewer than three voters are still forming the cluster.
  ((voters < 3 || voters == replicas)) ||
    fail "the cluster has $voters voters, but $replicas pods. Unless a replica is joining, $remedy." \
      'If the quorum is lost, run recover.sh first.'
}

# --- The CLI ---

# The container in which the CLI runs: `maintenance` while the replicas are stopped.
container=replica

# quorate POD ARGUMENT...
quorate() { kubectl exec "$1" -c "$container" -- "$CLI" "${@:2}"; }

# quorate_stdin POD ARGUMENT...: forwards standard input.
quorate_stdin() { kubectl exec -i "$1" -c "$container" -- "$CLI" "${@:2}"; }

# quorate_tls POD ARGUMENT...: authenticates with the pod's certificate.
quorate_tls() {
  # shellcheck disable=SC2016 # The pod's shell expands these variables.
  kubectl exec "$1" -c "$container" -- sh -c 'exec "$@" --tls-server-name "$TLS_SERVER_NAME"' sh \
    "$CLI" "${@:2}" --tls-ca /tls/ca.crt --tls-cert /tls/tls.crt --tls-key /tls/tls.key
}

# status_json POD: succeeds if there is a report, whatever the cluster's health.
status_json() {
  local report
  report=$(quorate_tls "$1" status "$LOCAL_REPLICA" --json 2>/dev/null) || true
  [[ $report == '{'* ]] && echo "$report"
}

# Prints the running replica pods, ready ones first.
running_pods() {
  kubectl get pods -l "$REPLICA_LABELS" -o json | jq -r '
    [.items[] | {name: .metadata.name, container: .status.containerStatuses[]?}
      | select(.container | .name == "replica" and .state.running)]
    | sort_by(.container.ready | not)[].name'
}

# --- Health checks. PODS has one name per line. A failed check prints its reasons. ---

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
        "(see docs/operations/deployment.md#replica-placement)")'
}

# A deleted claim keeps its data only until its pod stops.
are_volumes_kept() {
  kubectl get pvc -l "$REPLICA_LABELS" -o json | check '
    [input.items[].metadata | select(.deletionTimestamp).name] | select(length > 0)
    | "stopping a pod would complete the deletion of \(join(", ")): run backup.sh now, " +
      "then delete those pods one at a time"'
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
  local report first=${1%%$'\n'*}
  are_ready "$1" || return 1
  report=$(status_json "$first") || { echo "$first reports no status" && return 1; }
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

# --- Restarts ---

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
    if grep -Fqx "$pod" <<<"$ready"; then remaining+=" $pod"; else restart_pod "$pod"; fi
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
