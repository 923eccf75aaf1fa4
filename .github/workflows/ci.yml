name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
env:
  TEST_NO_SKIP: "1"
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      # make ci installs what the long tests need: dig, HAProxy, Python 3 and the other programs in .ci/install.
      - run: sudo env "PATH=$PATH" make ci
  doctor-test:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false .ci/step doctor-test
  others:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        # The tests also run here without root, and with the compiler flags of a plain make test.
        step: [test, compat, page-test, openapi-client, protoactor-upstream, deploy-check, go-get, machines-test, cross-modules]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - name: Allow the user namespaces of Chromium's sandbox and of the control plane
        if: matrix.step == 'page-test' || matrix.step == 'deploy-check'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.step == 'machines-test'
        run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends qemu-user
      - if: matrix.step == 'test'
        run: make test
      - run: .ci/step ${{ matrix.step }}
