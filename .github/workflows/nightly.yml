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
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      checks: ${{ steps.list.outputs.checks }}
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/setup
      - id: list
        run: |
          checks=$(.ci/extended list | cut -d ' ' -f 1 | jq -Rsc 'split("\n")[:-1]')
          echo "checks=$checks" >>"$GITHUB_OUTPUT"
  # Each check of make ci-extended has a job of its own, and fresh seeds.
  extended:
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        check: ${{ fromJSON(needs.list.outputs.checks) }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: sudo env "PATH=$PATH" make ci-extended NAME=${{ matrix.check }} TEST_SEED_SHIFT=${{ github.run_number }}00000000
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.check }}
          path: .extended
          include-hidden-files: true
  # The tests of make ci with fresh seeds and in a random order, and the small rounds of the checkers.
  fresh-seeds:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target: [ci, soak]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: |
          path=$(sudo env "PATH=$PATH" .ci/install)
          sudo env "PATH=$path" make ${{ matrix.target }} TEST_NO_SKIP=1 TEST_SEED_SHIFT=${{ github.run_number }}00000000
  vuln:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/setup
      - run: .ci/step vuln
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
      - run: sudo env "PATH=$PATH" make ${{ matrix.target }} TEST_SEED_SHIFT=${{ github.run_number }}0000
