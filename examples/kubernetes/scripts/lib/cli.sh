# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with the other files.
# Runs the `quorate` CLI in a pod.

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
