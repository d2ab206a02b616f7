# Publishes a tag to npm, and its site to GitHub Pages. See docs/maintainers/releasing.md.
# This workflow has not run yet: the project has neither an address nor its name on npm.
name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  # Linux, macOS and Windows.
  tests:
    uses: ./.github/workflows/tests.yml

  prepare:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 26
      - name: The tag is the version of package.json
        run: test "$GITHUB_REF_NAME" = "v$(node --print 'require("./package.json").version')"
      - run: npm ci && npm run build
      - run: npx vitest run dev/release/upgrade
      - run: npm run docs
      - uses: actions/upload-pages-artifact@7b1f4a764d45c48632c6b24a0339c27f5614fb0b # v4.0.0
        with:
          path: docs/api
      # npm checks the provenance against this address, and resolves the README's links by it.
      - name: Name the repository
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          npm pkg set repository.type=git "repository.url=git+$url.git" "homepage=$url" "bugs=$url/issues"
      - run: npm pack
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: package
          path: quorate-*.tgz
          if-no-files-found: error

  # This job is npm's trusted publisher, so it must not run code from the repository or its
  # dependencies.
  npm:
    needs: [tests, prepare]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: package
      - run: npm publish ./quorate-*.tgz --ignore-scripts --provenance --tag ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}

  site:
    needs: npm
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/deploy-pages@d6db90164ac5ed86f2b6aed7e0febac5b3c0c03e # v4.0.5
