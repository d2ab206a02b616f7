#!/usr/bin/env bash
# Usage: status.sh [--json]
# Runs `quorate status` in a replica's pod, and exits with its exit code.
source "$(dirname "$0")/lib/common.sh"

# An unfinished procedure is reported, but does not change the exit code.
(require_no_unfinished_procedure && load_release && require_finished_scaling) || true

are_scheduled >&2 || true

running=$(running_pods)
[[ -n $running ]] || fail "no replica of $RELEASE is running in namespace $NAMESPACE"
quorate_tls "$(first "$running")" status "$LOCAL_REPLICA" "$@"
