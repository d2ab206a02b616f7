#!/usr/bin/env bash
# `npm run test:kubernetes -- [VITEST_FLAG...]`: follows the Kubernetes page on a fresh local cluster.
set -euo pipefail
cd "$(dirname "$0")/../.."

dev/kubernetes/cluster.sh up
trap 'dev/kubernetes/cluster.sh down' EXIT
dev/kubernetes/build-image.sh
dev/kubernetes/cluster.sh run npx vitest run --config dev/kubernetes/vitest.config.ts "$@"
