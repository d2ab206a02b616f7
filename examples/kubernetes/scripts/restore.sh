#!/usr/bin/env bash
# Usage: restore.sh [--yes] FILE
# Replaces the cluster's data with a backup. All writes after the backup are lost.
# The previous data is set aside on each volume, not deleted.
# To accept a backup of a release with another name, set FROM_RELEASE to that name.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/maintenance.sh"

verify_backup() {
  local report name origin=${FROM_RELEASE:-$RELEASE}
  log "Verifying $file with a trial restore in a temporary pod"
  start_tools_pod '{"emptyDir": {}}'
  report=$(quorate_stdin "$tools_pod" restore - "$DATA_DIR" <"$file" | sed '/^ok:/d') ||
    fail "$file cannot be restored. Nothing was changed."
  stop_tools_pod
  echo "$report"
  name=$(tar -xzOf - meta.json <"$file" | jq -r .ClusterName)
  [[ $name == "$origin" ]] ||
    fail "$file is not a backup of $origin. To restore it anyway, set FROM_RELEASE."
}

save_current_state() {
  is_accepting_writes || return 0
  log 'Backing up the current state, so that this restore can be undone'
  "$(dirname "$0")/backup.sh" "before-restore-$(date -u +%Y%m%dT%H%M%SZ).tar.gz" >/dev/null ||
    confirm 'The current state could not be backed up.'
}

rewrite_volumes() {
  local pod first=$RELEASE-0 copy=/tmp/backup.tar.gz
  kubectl exec -i "$first" -c replica -- sh -c "umask 077 && cat >$copy" <"$file"
  quorate "$first" inspect "$copy" >/dev/null
  for pod in $pods; do set_data_aside "$pod"; done
  log "Restoring into $first"
  quorate "$first" restore "$copy" "$DATA_DIR" >/dev/null
}

(($# == 1)) || usage
file=$1
[[ -f $file && -r $file ]] || fail "cannot read $file. Nothing was changed."
checksum=$(openssl dgst -sha256 -r <"$file" | cut -c1-16)
requested="restore.sh with the backup whose SHA-256 starts with $checksum"
load_release
load_procedure

if [[ $procedure == "$requested" && $phase =~ starting|finished ]]; then
  log "This backup has already been restored. To restore it again and lose all writes since, first" \
    "run \"kubectl -n $NAMESPACE delete configmap $RELEASE-procedure\"."
  [[ $phase == starting ]] || fail 'nothing was changed'
else
  verify_backup
  confirm 'This stops the cluster and discards all writes made after the backup.'
  save_current_state
  procedure=$requested
  stop_replicas
  enter_phase rewriting
  rewrite_volumes
  enter_phase starting
fi
start_new_cluster
