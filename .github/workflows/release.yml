# Test a tag such as v0.6.0 and build its release for x86-64 and ARM. The files are uploaded as workflow artifacts.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    needs: test
    strategy:
      matrix:
        include:
          - { machine: x86_64, runner: ubuntu-24.04 }
          - { machine: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    container:
      # The executable needs a C library at least as new as the one it was built with, and Debian 12's is older than the
      # runner's.
      image: python:3.11-bookworm
      # Run as the checkout's owner. Git won't give any other user the commit and its date, which the build records.
      options: --user 1001
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: python3 scripts/build.py --release
      - uses: actions/upload-artifact@v7
        with:
          name: release-${{ matrix.machine }}
          path: |
            dist/*.tar.gz
            dist/*.whl
            dist/SHA256SUMS
          if-no-files-found: error
