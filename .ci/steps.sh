# shellcheck shell=bash
# Shared by `.ci/run` and `.ci/nightly`. Every step runs even if an earlier one has failed, and
# `close` prints the totals: "N passed, N failed, N skipped".
set -uo pipefail
cd "$(dirname "$0")/.." || exit
export CI=true NO_COLOR=1 npm_config_fund=false npm_config_audit=false

scratch=$(mktemp -d)
touch "$scratch/counts" "$scratch/failures"
trap 'rm -rf "$scratch"' EXIT
# The tests start about a thousand processes. With this, Node.js compiles each module once.
export NODE_COMPILE_CACHE=$scratch/compiled
trap 'trap - INT TERM; kill $(cat "$scratch"/pid.* 2>/dev/null) $(jobs -p) 2>/dev/null; exit 130' INT TERM

# No step takes this long; the limit only ends one that hangs.
limit=30m

# count PASSED FAILED SKIPPED
count() { echo "$@" >>"$scratch/counts"; }

# tests_in FILE WORD: how many tests have "passed", "failed" or were "skipped", by vitest's summary.
tests_in() {
  awk -v word="$2" '$1 == "Tests" { for (i = 3; i <= NF; i++) if ($i == word) sum += $(i - 1) }
    END { print sum + 0 }' "$1"
}

# step COMMAND: runs a shell command. Each test is counted; a step without tests counts as one.
step() {
  local start=$SECONDS output=$scratch/output.$BASHPID pid=$scratch/pid.$BASHPID
  printf '\n=== %s\n' "$1"
  rm -f "$output" && touch "$output"
  # Not a pipe: a process that the command leaves behind would keep that open.
  timeout --verbose --kill-after=10s "$limit" bash -c "$1" </dev/null >>"$output" 2>&1 &
  local command=$!
  echo "$command" >"$pid"
  tail --lines=+1 --follow --sleep-interval=0.1 --pid="$command" "$output" &
  wait "$!"
  wait "$command"
  local code=$? passed failed skipped
  rm "$pid"
  passed=$(tests_in "$output" passed) failed=$(tests_in "$output" failed)
  skipped=$(tests_in "$output" skipped)
  if ((code == 0)); then
    count $((passed + skipped > 0 ? passed : 1)) 0 "$skipped"
    printf -- '--- ok: %s (%d s)\n' "$1" $((SECONDS - start))
    return
  fi
  # A crash outside of a test fails the step although every test has passed.
  count "$passed" $((failed > 0 ? failed : 1)) "$skipped"
  printf -- '--- FAILED with %d: %s (%d s)\n' "$code" "$1" $((SECONDS - start))
  # A CI system may show only the end of a run, so `close` repeats this.
  {
    printf '\n=== the end of %s (Node.js %s): exit code %d after %d s\n' \
      "$1" "$(node --version)" "$code" $((SECONDS - start))
    tail --lines=40 "$output" | cut --characters=-300
  } >>"$scratch/failures"
  return 1
}

# skip COMMAND REASON
skip() {
  count 0 0 1
  printf '\n--- skipped: %s (%s)\n' "$1" "$2"
}

# in_background FUNCTION: runs its steps in the background at the lowest CPU priority;
# `close` prints their output.
in_background() {
  (
    trap - EXIT
    renice -n 19 -p "$BASHPID" >/dev/null
    "$1"
    touch "$scratch/background.ended"
  ) >"$scratch/background.log" 2>&1 &
}

is_installed() {
  command -v "$1" >/dev/null || dpkg --status "$1" 2>/dev/null | grep -q '^Status: .* installed$'
}

# install [APT_OPTION] PACKAGE...: installs the Debian packages that are missing.
install() {
  local package missing=() sudo='' option=''
  [[ $1 != --* ]] || { option=" $1" && shift; }
  for package in "$@"; do is_installed "$package" || missing+=("$package"); done
  ((${#missing[@]} > 0)) || return 0
  ((EUID == 0)) || sudo=sudo
  # Debian starts the service of a package at once, unless this file forbids it.
  local policy=/usr/sbin/policy-rc.d forbids=''
  [[ -e $policy ]] || forbids=1
  [[ -z $forbids ]] || printf '#!/bin/sh\nexit 101\n' | $sudo env install -m 755 /dev/stdin $policy
  local get="${sudo:+sudo }apt-get -qq -y$option"
  step "$get update && $get install ${missing[*]} >/dev/null"
  [[ -z $forbids ]] || $sudo rm -f $policy
}

prepare_slow_tests() {
  install strace zsh
  install --no-install-recommends prometheus
  # Without these permissions, the power-loss and full-disk tests would be skipped.
  step 'strace -f -o /dev/null true'
  step 'unshare -rm mount -t tmpfs none /mnt'
}

# use_node VERSION: the following steps run on conda-forge's Node.js of that version. Fails, and
# counts a skip, if conda-forge lags behind and has no such build yet.
use_node() {
  [[ $(node --version) != "v$1" ]] || return 0
  local prefix=$scratch/node-$1
  if [[ ! -d $prefix ]]; then
    step "micromamba search --json -c conda-forge 'nodejs>=26' >'$scratch/builds'" || close
    if ! grep -qF "\"version\": \"$1\"" "$scratch/builds"; then
      skip "the steps on Node.js $1" 'conda-forge has no such build'
      return 1
    fi
    step "micromamba create --yes --quiet --prefix '$prefix' -c conda-forge nodejs=$1" || close
    # Its bin/ also has an openssl and other programs, which must not hide those of the system.
    mkdir "$prefix/path" && ln -s "$prefix"/bin/{node,npm,npx} "$prefix/path"
  fi
  PATH=$prefix/path:$PATH
  printf '\n=== on Node.js %s\n' "$(node --version)"
}

close() {
  wait
  if [[ -f $scratch/background.log ]]; then
    cat "$scratch/background.log"
    [[ -f $scratch/background.ended ]] || count 0 1 0
  fi
  cat "$scratch/failures"
  printf '\ntook %d min %d s\n' $((SECONDS / 60)) $((SECONDS % 60))
  awk '{ passed += $1; failed += $2; skipped += $3 }
    END {
      printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
      exit failed > 0 || passed == 0
    }' "$scratch/counts"
  exit
}
