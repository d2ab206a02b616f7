#!/usr/bin/env bash
# Usage: restore.sh [--yes] FILE [ABANDONED_POD...]
# Replaces the cluster's data with a backup. All writes after the backup are lost.
# The previous data is set aside on each volume, and saved as before-restore-TIME.tar.gz. To undo the
# restore, restore that file. To go without it, set SKIP_SAVE=true.
# To accept a backup of a release with another name, set FROM_RELEASE to that name.
# List any pod whose volume is unusable.
source "$(dirname "$0")/lib/common.sh"
source "$(dirname "$0")/lib/maintenance.sh"

# An undo archive is a copy of one data directory, with this file to name its pod. `quorate backup`
# would not do: from a stopped replica it saves only the last snapshot, without the log.
ORIGIN_FILE=undo-origin

# unpack POD
unpack() {
  if [[ -z $origin ]]; then
    # Hide the CLI's next steps, because this script performs them.
    quorate_stdin "$1" restore - "$DATA_DIR" <"$file" | sed '/^ok:/,$d'
  else
    kubectl exec -i "$1" -c "$container" -- sh -ec "umask 077; mkdir $DATA_DIR
      tar -xzf - -C $DATA_DIR --exclude $ORIGIN_FILE; sync -f /data; $CLI verify $DATA_DIR" <"$file"
  fi
}

verify_backup() {
  local name advice='If the image cannot start, correct it with upgrade.sh or your GitOps tool.'
  log "Verifying $file with a trial restore in a temporary pod"
  start_tools_pod '{"emptyDir": {}}'
  unpack "$tools_pod" || fail "$file cannot be restored: use another backup. Nothing was changed."
  stop_tools_pods
  if [[ -n $origin ]]; then return; fi
  name=$(tar -xzOf - meta.json <"$file" | jq -r '.ClusterName // ""')
  if [[ -z $name ]]; then
    log "$file does not name its cluster. Make sure that it is a backup of $RELEASE."
  elif [[ $name != "${FROM_RELEASE:-$RELEASE}" ]]; then
    fail "$file is a backup of $name. To restore it anyway, set FROM_RELEASE=$name."
  fi
}

# The newest log has every acknowledged write, now that no replica can acknowledge another.
save_undo_archive() {
  local pod unread archive
  archive=before-restore-$(date -u +%Y%m%dT%H%M%SZ).tar.gz
  read_volumes "$(except "$volumes" "$abandoned")"
  if [[ -z $intact ]]; then
    (confirm 'No volume has intact data, so this restore cannot be undone.') || refuse 'canceled'
    return
  fi
  unread=$(xargs <<<"$corrupt $abandoned")
  if [[ -n $unread ]]; then
    (confirm "Undoing this restore will not bring back writes that exist only on: $unread") ||
      refuse 'canceled'
  fi
  # Among equal logs, the lowest ordinal is the most likely to have a pod when the restore is undone.
  pod=$(first "$newest")
  log "Saving the data of $pod as $archive, so that this restore can be undone"
  umask 077
  if ! on_volume "$pod" "echo $pod >/tmp/$ORIGIN_FILE
    tar -czf - -C /tmp $ORIGIN_FILE -C $DATA_DIR --exclude ./aside ." >"$archive.unverified" ||
    ! gzip -t <"$archive.unverified"; then
    rm -f "$archive.unverified"
    refuse "cannot save $archive. Run the script in a directory with room for it, or set SKIP_SAVE=true."
  fi
  mv "$archive.unverified" "$archive"
}

rewrite_volumes() {
  begin_rewriting ''
  set_data_aside "$volumes"
  log "Restoring into $target"
  unpack "$target" >/dev/null ||
    fail "cannot restore into $target. Run this script again, adding $target to the arguments if" \
      'its volume is unusable or full, or run cancel.sh.'
  if [[ -n $origin ]]; then schedule_recovery "$target"; fi
  finish_rewriting
}

(($# > 0)) || usage
file=$1
[[ -f $file && -r $file ]] || fail "cannot read $file. Nothing was changed."
checksum=$(openssl dgst -sha256 -r <"$file" | cut -c1-16)
requested="restore.sh with the backup whose SHA-256 starts with $checksum"
origin=$(tar -xzOf - "$ORIGIN_FILE" <"$file" 2>/dev/null || true)
load_release
load_volumes "${@:2}"
load_procedure

if [[ $procedure == "$requested" && $phase =~ starting|finished ]]; then
  log 'This backup has already been restored. To restore it again and lose all writes since, first' \
    "run: kubectl -n $NAMESPACE patch configmap $RELEASE-control -p '{\"data\":{\"procedure\":null}}'"
  [[ $phase == starting ]] || fail 'nothing was changed'
else
  usable=$(except "$pods" "$abandoned")
  [[ -n $usable ]] || fail 'every volume is abandoned: delete one pod and its claim, and do not list it'
  target=${origin:-$(first "$usable")}
  contains "$usable" "$target" || fail "$file can only be restored into $target." \
    'First give that pod a usable volume, with replace-volume.sh or scale.sh.'
  verify_backup
  confirm 'This stops the cluster and discards all writes made after the backup.'
  [[ -w . || ${SKIP_SAVE-} == true ]] ||
    fail 'cannot save the current data here: use a writable directory, or set SKIP_SAVE=true'
  procedure=$requested
  stop_replicas
  [[ ${SKIP_SAVE-} == true ]] || save_undo_archive
  rewrite_volumes
fi
start_new_cluster
