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
  stage:
    strategy:
      fail-fast: false
      matrix:
        stage: [quick, processes, sweeps, nodes, trials, readme]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # tests of upgrades install earlier releases from the history
          persist-credentials: false
      - run: .ci/on-debian '.ci/run ${{ matrix.stage }}'

  other-pythons:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.15"]  # the stages run on the Python of .python-version
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      - run: make test PYTHON=python
