name: Scheduled

on:
  schedule:
    - cron: "17 2 * * 3,6"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  long:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        # Each job keeps its output, which names the seeds that failed. `keep` adds files.
        include:
          - target: test-long
          - target: mutants
          - target: sweep
            keep: Tests/Sweep/tally.tsv
          - target: fuzz
            keep: .build/fuzz/results
          - target: micro
    runs-on: ubuntu-24.04
    # The most that GitHub allows.
    timeout-minutes: 360
    container:
      image: swift:6.3-bookworm
      # As in ci.yml.
      options: --privileged --init
    defaults:
      run:
        # Naming the shell turns on pipefail.
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build the released commits, and the tally names a commit.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - name: Give this run its own seeds
        if: matrix.target == 'sweep'
        # A sweep starts after the tally's last line and runs at most 100,000 seeds. This line is not committed.
        run: printf '%d\t0\tstart\tinf\t\n' $((100000000 + GITHUB_RUN_NUMBER * 100000)) >>Tests/Sweep/tally.tsv
      - name: make ${{ matrix.target }}
        # Leaves time for the upload.
        timeout-minutes: 340
        env:
          TARGET: ${{ matrix.target }}
          SWEEP_MINUTES: 180
          FUZZ_SECONDS: 600
        run: |
          mkdir -p .build
          make "$TARGET" 2>&1 | tee ".build/$TARGET.log"
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: ${{ matrix.target }}-attempt-${{ github.run_attempt }}
          include-hidden-files: true
          path: |
            .build/${{ matrix.target }}.log
            ${{ matrix.keep }}
