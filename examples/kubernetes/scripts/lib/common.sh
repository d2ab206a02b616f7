# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with the other files.
# Settings, prompts and waiting. Every script starts by loading this file, which loads the rest.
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
  [[ $reply == "$RELEASE" ]] || fail 'canceled'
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

# contains LIST WORD
contains() { [[ " ${1//$'\n'/ } " == *" $2 "* ]]; }

# first LIST
first() { echo "${1%%[[:space:]]*}"; }

# except LIST OTHER_LIST...: prints the words that are only in LIST, one per line.
except() {
  local word
  for word in $1; do contains "${*:2}" "$word" || echo "$word"; done
}

source "$(dirname "$0")/lib/cli.sh"
source "$(dirname "$0")/lib/health.sh"
source "$(dirname "$0")/lib/pods.sh"
source "$(dirname "$0")/lib/release.sh"
