name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 150 # for a run without the cache
    # .ci/run installs Debian 12's packages, and its tests create namespaces and mounts.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size 4g --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests build the last release.
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Allow the checkout and user namespaces
        run: |
          git config --system --add safe.directory '*'
          echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      # Each commit saves its own cache, and starts from the latest one with the same modules.
      - uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/idlegrid-test
          key: go-${{ hashFiles('**/go.sum') }}-${{ github.sha }}
          restore-keys: go-${{ hashFiles('**/go.sum') }}-
      - run: .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: test-logs
          path: bin/test-logs
