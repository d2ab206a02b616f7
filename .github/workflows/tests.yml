# This workflow has not run on GitHub yet, and its commands have only been run on Debian 12.
name: tests

on:
  push:
    branches: ['**']
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # Directly on the runner, AppArmor blocks Chromium's sandbox and user namespaces, the tests
    # cannot mount file systems, and there is no firefox-esr package.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size=2g
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/run

  readme:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run demo
      - run: npm test
      - run: npm run test:extras
      # The slow tests that depend most on the operating system's files and sockets.
      - run: >-
          npm run test:slow --
          addons/admin/archive/archive addons/cli/verify addons/gossip/stream-server
          addons/replica/backup/ addons/replica/reset/reset-store addons/replica/start
          dev/processes/scenarios/killed-leader dev/release/directories/
          internal/log/ raft/core/ raft/runtime/
          store/lmdb/block-log store/lmdb/corrupt-pages store/lmdb/lmdb- store/lmdb/shrink/
          transport/conformance transport/network/hostile transport/network/large-transfers
          transport/stream/connection-stream transport/stream/handshake-gate
          transport/stream/member-credentials transport/stream/reconnector
          transport/stream/tls-options transport/stream/tls-stream-layer worker/bulk-writes
      - run: npx vitest run --project=long addons/replica/backup/
      - run: npm run pack:check
