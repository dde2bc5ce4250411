# Runs .ci/run on Debian 12. This workflow has not run on GitHub; the test fault_workflow checks it with actionlint.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      # A runner may have only 14 GB free, which the packages, the clients, the build and the tests' data can exceed.
      # This is why the job has no `container`: its steps could not reach the runner's own files.
      - name: Make room
        run: |
          sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
          df -h /

      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false

      # Without it, the tests of Hadoop, Spark and the other clients from conda-forge would be skipped.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none

      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0

      # The tests mount FUSE and loop devices, and make network namespaces. --init reaps the servers that they kill.
      # /tmp is a volume, so that they get an ordinary file system. git wants the checkout to belong to its user.
      - name: Test
        run: |
          docker run --rm --init --privileged --env LANG=C.UTF-8 --volume /dev:/dev --volume /tmp \
            --volume "$GITHUB_WORKSPACE:/checkout:ro" \
            --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" \
            debian:12 sh -c 'cp -a --no-preserve=ownership /checkout /picket && exec /picket/.ci/run'
