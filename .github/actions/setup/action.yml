name: Set up the Debian container
description: Installs the prerequisites of .ci/run and .ci/nightly.

runs:
  using: composite
  steps:
    # Steps run as root, but the runner's user owns the checkout and the home directory.
    # Git would reject the checkout, and Firefox the home directory.
    - shell: bash
      run: |
        git config --system --add safe.directory "$GITHUB_WORKSPACE"
        chown root: "$HOME"
    - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
      with:
        init-shell: none
    - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
      with:
        go-version: '1.27'
        cache-dependency-path: dev/interop/go/*/*.sum
