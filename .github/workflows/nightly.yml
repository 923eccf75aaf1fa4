name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  TEST_NO_SKIP: "1"
jobs:
  fresh-seeds:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        # The soak reaches every checker. The full sizes add the large clusters and the long runs.
        target:
          - soak
          - test-long
          - checker NAME=tests
          - checker NAME=shard
          - checker NAME='holders holders-large'
          - checker NAME='hostile topic state'
          - checker NAME='quorum-processes quorum'
          - disk-checker
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: |
          path=$(sudo env "PATH=$PATH" .ci/install)
          sudo env "PATH=$path" TEST_NO_SKIP=1 GOFLAGS=-buildvcs=false make ${{ matrix.target }} TEST_SEED_SHIFT=${{ github.run_number }}00000000
  others:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        command:
          - make mechanisms
          - make test-race
          - .ci/step models
          - .ci/step fuzz-long
          - .ci/step vuln
          - .ci/step compare-check
          - .ci/step current-root
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - if: matrix.command == '.ci/step models'
        run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends spin
      - run: ${{ matrix.command }}
  measurements:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        target: [measure NAME=quorum-fleet AGENTS=20, compare NAME=election, compare NAME=fairness]
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/setup
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends iproute2 iptables conntrack haproxy etcd-server
      - run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false make ${{ matrix.target }} TEST_SEED_SHIFT=${{ github.run_number }}0000
  memberlist:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        target: [memberlist-suites, memberlist-trial]
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/setup
      # The network namespaces of the suites need root.
      - run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false make ${{ matrix.target }}
