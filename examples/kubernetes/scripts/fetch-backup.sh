#!/usr/bin/env bash
# Usage: fetch-backup.sh [NAME]
# Lists the scheduled backups, or copies one to the current directory and verifies the copy.
source "$(dirname "$0")/lib/common.sh"

(($# <= 1)) || usage
name=${1-}
[[ ! -e $name ]] || fail "$name already exists"
kubectl get pvc "$RELEASE-backups" >/dev/null || fail 'found no backup volume: is backup.schedule set?'
# The volume may be on a node that only the backup job can use.
template=$(kubectl get cronjob "$RELEASE-backup" --ignore-not-found -o 'jsonpath={.spec.jobTemplate.spec.template}')
start_tools_pod "{\"persistentVolumeClaim\": {\"claimName\": \"$RELEASE-backups\"}}" "$template"

if [[ -z $name ]]; then
  kubectl exec "$tools_pod" -c replica -- ls /data | grep '\.tar\.gz$' || fail 'there are no backups'
  exit 0
fi
umask 077
kubectl exec "$tools_pod" -c replica -- cat "/data/$name" >"$name.unverified"
quorate_stdin "$tools_pod" inspect - <"$name.unverified"
mv "$name.unverified" "$name"
log "Saved $name"
