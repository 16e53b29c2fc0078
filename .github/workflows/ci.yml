name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # tests of upgrades install earlier releases from the history
          persist-credentials: false
      # .ci/run installs Debian's packages. Real nodes need root, namespaces and loop devices, and podman's storage
      # cannot be on Docker's overlay file system.
      - name: Run .ci/run on Debian
        run: >-
          docker run --rm --init --privileged --volume /dev:/dev --volume /tmp --volume "$PWD:/source:ro" python:3.11-bookworm
          bash -ec '/source/.ci/delegate-cgroups && git config --global safe.directory "*" && git clone --quiet /source /tmp/clone && /tmp/clone/.ci/run'
