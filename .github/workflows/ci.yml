# Runs .ci/run for every change, and the whole long tier every night.
name: CI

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
  group: ${{ github.event_name }}-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # The two halves of `npm run test:long` together could exceed the time limit of a job.
        suite: ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request') && '["ci"]' || '["long", "torture"]') }}
    runs-on: ubuntu-latest
    # The tests take their servers from Debian, and kill processes that an init process must reap.
    container:
      image: node:20-bookworm
      options: --init --shm-size=2g
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          # The history decides which long tests run.
          fetch-depth: 0
          persist-credentials: false
      - name: Let git read the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: bash .ci/run
        timeout-minutes: 90
        env:
          TEST_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
      - name: Long tier
        if: ${{ !cancelled() && matrix.suite != 'ci' }}
        # A new seed, because the commit may be the same as last night.
        run: TEST_SEED=$((GITHUB_RUN_ID % 1000000000)) npm test -- --${{ matrix.suite }}
