name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: true

jobs:
  quick:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    name: ${{ matrix.os }}, ${{ matrix.broker }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          # "node" is a private node, which the Linux runners would not use by default because they have Docker.
          - { os: ubuntu-24.04, broker: compose }
          - { os: ubuntu-24.04, broker: node }
          - { os: macos-15, broker: node }
          - { os: macos-15-intel, broker: node } # needs older versions of three packages
          - { os: windows-2025, broker: node }
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # some tests use the latest release, from the history
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Install RabbitMQ
        if: runner.os == 'Windows' # on Linux and macOS, the lab downloads it from conda-forge
        run: |
          choco install rabbitmq --yes --no-progress
          "ERLANG_HOME=$([Environment]::GetEnvironmentVariable('ERLANG_HOME', 'Machine'))" >> $env:GITHUB_ENV
      - name: Allow the user namespaces that a class's sandboxes need
        if: runner.os == 'Linux'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: python -m labkit test --yes
        env:
          LABKIT_BROKER: ${{ matrix.broker }}

  # Private nodes from earlier releases keep RabbitMQ 3.10. The core tests run on it for every change, and all the tests
  # that need a broker run on it every night.
  rabbitmq-3-10:
    name: RabbitMQ 3.10
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      LABKIT_BROKER: node
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Allow the user namespaces that a class's sandboxes need
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: python -m labkit test --yes --brokers 3.10 tests/core
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: python -m labkit test --yes --brokers 3.10

  everything:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: "26" # for ESLint, and for the sample workers in JavaScript
      - name: Allow the user namespaces that a class's sandboxes need
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: python -m labkit test --night --yes
