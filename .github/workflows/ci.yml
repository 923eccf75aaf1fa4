name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  # Each limit is at least twice the time on two cores with empty caches.
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      # make ci installs what the long tests need: dig, HAProxy, Python 3 and the other programs in .ci/install.
      - run: sudo env "PATH=$PATH" make ci
  # The tests also run as a newcomer runs them: without root, and at first with the compiler flags of a plain make test.
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      TEST_NO_SKIP: "1"
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/setup
      - run: make test
      - run: .ci/step test
  # The short checks of make ci-extended do not wait for the night.
  extended:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        check: [compat, doctor-test, page-test, openapi-client, protoactor-upstream, deploy-check, go-get, machines-test, cross-modules,
          conformance]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: sudo env "PATH=$PATH" make ci-extended NAME=${{ matrix.check }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.check }}
          path: .extended
          include-hidden-files: true
