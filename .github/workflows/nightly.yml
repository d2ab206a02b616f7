# This workflow has not run on GitHub yet.
name: nightly

on:
  schedule:
    - cron: '17 2 * * *' # The release jobs
    - cron: '17 5 * * 0' # The weekly jobs
  workflow_dispatch:
    inputs:
      name:
        description: A job, or a group (release, weekly, on-demand or all)
        default: release

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - id: list
        shell: bash
        env:
          NAME: ${{ inputs.name || (github.event.schedule == '17 5 * * 0' && 'weekly' || 'release') }}
        run: .ci/nightly list "$NAME" | jq -nRr '"jobs=\([inputs])"' >>"$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.job }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.jobs) }}
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # tests.yml explains why this runs in a container.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size=2g
      # containerd cannot create overlay mounts on the container's own overlay file system.
      volumes: ['kubernetes:/kubernetes']
    env:
      KUBE_STATE: /kubernetes
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
          fetch-depth: 0 # The upgrade test builds the previous release.
      - uses: ./.github/actions/setup
      - run: .ci/nightly ${{ matrix.job }}
