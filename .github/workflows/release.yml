# Builds and tests the packages for a version tag, and attaches them to a draft release.
# This workflow is checked with actionlint, but has not been run on GitHub.
name: Release

on:
  push:
    tags: ["[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      # A newer glibc than Debian 12's would raise the version that the packages need.
      image: swift:6.3-bookworm
      # `make dist` tests the packages in systemd-nspawn containers.
      options: --privileged
    steps:
      - name: Install build tools
        run: apt-get update && apt-get install --yes make python3 python3-venv zlib1g-dev
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 22
      - name: Check that the tag matches the version
        run: test "$GITHUB_REF_NAME" = "$(Tools/version)"
      - name: Build and test the packages
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          make dist
      - name: Compute checksums
        working-directory: dist
        run: sha256sum -- * >SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: dist
          if-no-files-found: error

  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: dist
      - name: Attach the packages to the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 ||
            gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "MoaiFlow $GITHUB_REF_NAME" \
              --notes "See CHANGELOG.md for what is new and how to upgrade."
          gh release upload "$GITHUB_REF_NAME" --clobber dist/*
