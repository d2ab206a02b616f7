# shellcheck shell=bash
# The functions that docs/operations/kubernetes.md uses. Load them with `source`, in Bash or zsh.

# The CLI's credentials. For a cluster without TLS, set TLS to the empty string.
TLS=${TLS---tls-ca /tls/raft-ca.pem --tls-cert /tls/kv.pem --tls-key /tls/kv-key.pem \
  --tls-server-name server.raft.internal}

# $TLS holds several flags or none. zsh splits the output of a command into words, but not a variable.
quorate() { kubectl exec service/kv -- node_modules/.bin/quorate "$@" $(echo $TLS); }
status() { quorate status 127.0.0.1:7400 "$@"; }

# Prints the reasons not to stop a pod now, or nothing if there are none.
problems() {
  local report replicas pod
  report=$(status --json 2>/dev/null)
  [ -n "$report" ] || { echo 'No pod returned a status.'; return; }
  replicas=$(kubectl get statefulset kv -o 'jsonpath={.spec.replicas}')
  jq -r --argjson replicas "$replicas" '
    (.servers | map(select(.isVoter)) | length) as $voters
    | (select(.health == "DOWN" or .health == "UNKNOWN") | .summary),
      (.findings[] | select(.code != "certificate-expiring" and .code != "crash-loop") | .cause),
      (select($voters != $replicas) | "Found \($voters) voters, but replicas is \($replicas).")
  ' <<<"$report" || echo 'The status could not be read.'
  # A server remembers the crashes of a pod that was replaced. Only those of the current pod count.
  for pod in $(jq -r '.findings[] | select(.code == "crash-loop").id' <<<"$report"); do
    kubectl wait "pod/${pod%-*}" --for 'jsonpath={.status.containerStatuses[0].restartCount}=0' \
      --timeout 0 &>/dev/null || echo "${pod%-*} has crashed repeatedly."
  done
  kubectl wait pods -l app=kv --for condition=Ready --timeout 0 &>/dev/null ||
    echo 'Not every pod is ready.'
}

# Waits a few minutes for every pod to be a healthy, ready voter.
healthy() {
  local current previous
  for _ in $(seq 60); do
    current=$(problems)
    [ -n "$current" ] || { echo 'Every pod is a ready voter.'; return 0; }
    [ "$current" = "$previous" ] || sed 's/^/Waiting: /' <<<"$current"
    previous=$current
    sleep 2
  done
  status
  echo 'Stopped: the cluster is not healthy, or a pod is not a ready voter.'
  return 1
}

# Removes a member and deletes its volume, unless that would leave no quorum.
remove() {
  local id
  id=$(status --json 2>/dev/null |
    jq -r --arg prefix "$1." '.servers[] | select(.address | startswith($prefix)).id')
  quorate members remove 127.0.0.1:7400 "$id" --yes &&
    kubectl delete --ignore-not-found "pvc/data-$1" "pod/$1"
}

# Deletes a pod and its claim, but has Kubernetes keep whatever is left of the disk.
abandon() {
  local volume
  volume=$(kubectl get "pvc/data-${1:?}" -o 'jsonpath={.spec.volumeName}') || return
  [ -z "$volume" ] || volume=$(kubectl get "pv/$volume" --ignore-not-found -o name) || return
  [ -z "$volume" ] ||
    kubectl patch "$volume" -p '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}' || return
  kubectl delete "pvc/data-$1" "pod/$1"
}

# Checks that $SURVIVOR can reach a server for every other volume claim, so that no server with old
# data can return later.
reachable() {
  local pods pod
  pods=$(kubectl get pvc -o name | sed -n 's|.*/data-\(kv-[0-9]*\)$|\1|p')
  grep -qx "${SURVIVOR:?}" <<<"$pods" || { echo "Stopped: $SURVIVOR has no claim."; return 1; }
  for pod in $(echo $pods); do
    [ "$pod" = "$SURVIVOR" ] || kubectl exec "$SURVIVOR" -- node -e '
      setTimeout(() => process.exit(1), 5000);
      net.connect(7400, process.argv[1], () => process.exit(0))
        .on("error", () => process.exit(1));' "$pod.kv-peers" ||
      { echo "Stopped: $pod is unreachable, and could return with its old data."; return 1; }
  done
}
