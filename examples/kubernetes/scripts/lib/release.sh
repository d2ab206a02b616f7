# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with the other files.
# The state of the release: its pods, and any procedure that is unfinished.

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
  [[ $bootstrap != pending ]] || fail 'bootstrapping is unfinished: run bootstrap.sh'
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
  report=$(status_json "$(first "$running")") || return 0
  voters=$(jq '[.servers[] | select(.isVoter)] | length' <<<"$report")
  # Fewer than three voters are still forming the cluster.
  ((voters < 3 || voters == replicas)) ||
    fail "the cluster has $voters voters, but $replicas pods. Unless a replica is joining, $remedy." \
      'If the quorum is lost, run recover.sh first.'
}
