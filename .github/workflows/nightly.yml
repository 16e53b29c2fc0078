name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        target: [long-tests, machine, kernel, failover, threebot, lowest, newest]
    runs-on: ubuntu-latest
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # tests of upgrades install earlier releases from the history
          persist-credentials: false
      - run: .ci/on-debian '.ci/install-packages --all; make ${{ matrix.target }}'
        env:
          PYTHON_VERSION: ${{ matrix.target == 'newest' && '3.15' || '' }}
