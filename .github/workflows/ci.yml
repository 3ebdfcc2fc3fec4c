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
      - name: Install base tools
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends bsdextrautils bzip2 curl make procps python3 python3-venv
      - uses: actions/checkout@v5
        with:
          # The lint step reads the history to find new files.
          fetch-depth: 0
      - name: Trust the checkout, which the runner's user owns
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          git config --global --add safe.directory "$GITHUB_WORKSPACE/.git"
      - name: Install micromamba for shellcheck and actionlint
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run
