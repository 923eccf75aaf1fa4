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
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: |
          sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends spin
          path=$(sudo env "PATH=$PATH" .ci/install)
          sudo env "PATH=$path" TEST_NO_SKIP=1 GOFLAGS=-buildvcs=false make soak
  others:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target: [fuzz-long, vuln, compare-check, required-root STRICT=1]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: make ${{ matrix.target }}
  quorum:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/setup
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends iproute2 iptables conntrack haproxy etcd-server
      - run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false make -k quorum-checker disk-checker quorum-fleet compare NAME='election fairness' AGENTS=20 TEST_SEED_SHIFT=${{ github.run_number }}0000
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
