name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # The tests create network and mount namespaces. --init reaps the brokers that they kill.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The lint step reads the history to find new files.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/apus
            ~/.cache/ccache
          key: build-${{ github.sha }}
          restore-keys: build-
      - run: .ci/run
