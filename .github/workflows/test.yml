# Test every change with .ci/run, which installs its own dependencies.
name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      part:
        description: The part of the release tests to run instead of the usual tests
        type: string
        default: ""

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    # The setup part takes nearly two hours.
    timeout-minutes: ${{ inputs.part == 'setup' && 180 || 90 }}
    container:
      # .ci/run uses Debian 12 package names. This image includes git, which is needed for a checkout with history.
      image: python:3.15-bookworm
      # The tests use namespaces to simulate machines, and they mount drives. They also kill processes, so init has to
      # reap the orphans.
      options: --privileged --init --shm-size 2g
      # The tests' Docker engine stores its images here, which doesn't work on the container's own file system.
      volumes: [/var/tmp]
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests run earlier releases from the Git history.
          fetch-depth: 0
          persist-credentials: false
      # The kernel adds loop devices on demand, but a container's /dev only has those that existed when it started.
      - name: Create loop device nodes for the tests' disks
        run: |
          for number in $(seq 0 255); do
            [ -e "/dev/loop$number" ] || mknod -m 660 "/dev/loop$number" b 7 "$number"
          done
      - run: .ci/run ${PART:+--release "$PART"}
        env:
          PART: ${{ inputs.part }}

  # The README's two commands. This job has never run, so it can't block a release yet.
  macos:
    if: ${{ !inputs.part }}
    runs-on: macos-15
    continue-on-error: true
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: python3 scripts/run.py demo-cluster --self-test
      # Without CI, a test that needs a missing program is skipped, as it is for a new contributor.
      - run: env -u CI python3 scripts/test.py
