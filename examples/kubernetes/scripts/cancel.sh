#!/usr/bin/env bash
# Usage: cancel.sh [ABANDONED_POD...]
# Undoes an interrupted restore or recovery whose new cluster has not started yet, and restarts the
# replicas with their previous data. List any pod whose volume has become unusable.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/maintenance.sh"

load_release
load_volumes "$@"
load_procedure
[[ $phase =~ stopping|rewriting|starting ]] || fail 'no restore or recovery is in progress'
[[ $phase != starting ]] || fail "the new cluster may have accepted writes. Run \"$procedure\"" \
  'again to finish, or use restore.sh or recover.sh to start over.'
if [[ $phase == rewriting ]]; then stop_replicas; fi
cancel_procedure
