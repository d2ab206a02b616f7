#!/usr/bin/env bash
# Usage: upgrade.sh [HELM_FLAG...]    Example: upgrade.sh --set image=registry.example/cfg:2
# Changes the given values, keeps all others, and restarts outdated replicas one at a time.
# Without arguments, it only restarts outdated replicas, and needs no Helm.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/helm.sh"

# New values restart no replica, and an unfinished procedure may need them, such as a working image.
if (($# > 0)); then
  is_own_release || fail "there is no Helm release $RELEASE that this script can change. Apply" \
    'the values with the tool that installed the chart, then run upgrade.sh without arguments.'
  helm_upgrade "$@"
  log 'The new values are applied'
fi
load_release
require_no_unfinished_procedure
require_finished_scaling
rolling_restart
log 'Done'
