# Installs the packages on real systems with gridaccept: see deploy/docs/systems.md.
name: Acceptance

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

env:
  PREVIOUS_RELEASE: 88626682

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: golang:1.27-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The version is the number of commits.
          persist-credentials: false
      - name: Install the tools
        run: |
          git config --system --add safe.directory '*'
          apt-get update
          apt-get install -y wixl msitools zip
      - name: Build this commit and the previous release
        run: |
          git worktree add --detach /tmp/previous "$PREVIOUS_RELEASE"
          make packages-linux packages-windows packages-macos
          # That release pins its Go, and by default stops at any advisory for it.
          make -C /tmp/previous packages-linux packages-windows packages-macos ALLOW_VULNERABLE=1
          mkdir -p packages/previous
          cp bin/packages/grid*_* packages
          cp /tmp/previous/bin/packages/gridagent_* packages/previous
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: packages
          retention-days: 7

  acceptance:
    needs: packages
    strategy:
      fail-fast: false
      matrix:
        include:
          - {runner: windows-2025, platform: windows_amd64}
          - {runner: windows-2022, platform: windows_amd64}
          # Both runners above are servers, whose AppContainers differ from Windows 11's. This one emulates amd64.
          - {runner: windows-11-arm, platform: windows_amd64}
          - {runner: macos-15, platform: darwin_arm64}
          - {runner: ubuntu-26.04, platform: linux_amd64}
          - {runner: ubuntu-24.04, platform: linux_amd64}
          - {runner: ubuntu-22.04, platform: linux_amd64} # GitHub retires it on 17 April 2027.
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 350
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: packages
      - uses: mamba-org/setup-micromamba@v2
        if: runner.os != 'macOS'
        continue-on-error: true # gridaccept then runs its other steps, and reports that Python's are missing.
        with:
          init-shell: none
      - name: Give /usr/local/bin to root, as the agent requires
        if: runner.os == 'macOS'
        run: sudo chown root:wheel /usr/local/bin
      # Each step of gridaccept has a timeout, and this one exceeds their sum. It is below the job's, so that the report is kept.
      - name: Run the acceptance test
        timeout-minutes: 330
        run: |
          if [ "$RUNNER_OS" = Windows ]; then
            7z x gridaccept_*_${{ matrix.platform }}.zip
            ./gridaccept.exe --previous previous --with-r
          else
            tar -xzf gridaccept_*_${{ matrix.platform }}.tar.gz
            sudo env "PATH=$PATH" ./gridaccept --previous previous --with-r
          fi
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: report-${{ matrix.runner }}
          path: acceptance.txt
      - name: Show the report
        if: always()
        run: |
          cat acceptance.txt
          sed '/^== /,$d; s/^/    /' acceptance.txt >>"$GITHUB_STEP_SUMMARY"

  # These tests run here with a real AppContainer and access lists, which wine lacks.
  windows-sandbox:
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-2025, windows-11-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    env:
      CGO_ENABLED: "0"
      GOARCH: amd64 # Native jobs need it.
      TEST_SUITE: nightly
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: go test -count 1 -timeout 20m -v ./agent/executor/internal/sandbox
      - run: go test -count 1 -v -run '^Test(Folders|Access|ChildHasNoConsole)' ./agent/service ./agent/executor/internal/host ./coordinator/internal/submitter/undo
        if: ${{ !cancelled() }}
