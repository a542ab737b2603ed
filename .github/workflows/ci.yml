# Builds MoaiFlow, runs both demos and runs the tests, on Linux and macOS.
# This workflow is checked with actionlint, but has never been run. MoaiFlow itself has never been run on macOS.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      # The tests create namespaces, and need an init process that reaps orphans.
      options: --privileged --init
    steps:
      - name: Install build tools
        run: apt-get update && apt-get install --yes make python3 python3-venv
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The tests read the docs and clients of the release from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false
      - name: Install actionlint
        run: GOBIN=/usr/local/bin go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make demo
      - run: make test
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: test-results-linux
          path: .build/test-results
          include-hidden-files: true

  macos:
    runs-on: macos-26
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The tests read the docs and clients of the release from the history.
          fetch-depth: 0
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: make demo
      # With CI=true, skipping the tests that need Linux would fail the run.
      - run: CI=false make test
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: test-results-macos
          path: .build/test-results
          include-hidden-files: true
