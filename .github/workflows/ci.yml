name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  PORTABLE_SLOW_TESTS: >-
    test/contracts/context.slow.test.ts
    test/parts/adapters/socket.io.slow.test.ts
    test/parts/cli/directory.slow.test.ts
    test/parts/gateway/reconfig.slow.test.ts
    test/system/disk/recover.slow.test.ts
    test/system/examples/readme.slow.test.ts
    test/system/install/package.slow.test.ts
    test/system/process/second-join.slow.test.ts

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        node: [20, 22, 24, 26]
        stage: [short, rest]
        include:
          - node: 24
            stage: docs
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests build the earlier releases from the history.
          fetch-depth: 0
      - uses: ./.github/actions/setup
        with:
          node-version: ${{ matrix.node }}
      - run: .ci/run ${{ matrix.stage }}

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm ci --ignore-scripts && npm test
      - run: npm run quick -- $PORTABLE_SLOW_TESTS

  windows:
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm ci --ignore-scripts
      - run: npm test && npm run quick -- $PORTABLE_SLOW_TESTS
        shell: bash
      - run: npm run quick -- test/system/windows
        env:
          VIVARIUM_THOROUGH: 1
