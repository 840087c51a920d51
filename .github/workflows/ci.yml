name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *" # every night
    - cron: "47 4 * * 0" # every Sunday

permissions:
  contents: read

jobs:
  check:
    if: github.event.schedule != '47 4 * * 0'
    uses: ./.github/workflows/run.yml
    with:
      # The nightly run has all rounds and combinations, and new seeds.
      command: ${{ github.event_name == 'schedule' && format('SEQD_SCALE=full SEQD_SEED={0}000', github.run_number) || '' }} bash .ci/run

  # The README's commands, as an ordinary user who has only Go and make.
  test:
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        machine: [macos-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
      - run: make test

  stress:
    if: github.event.schedule == '17 3 * * *'
    strategy:
      fail-fast: false
      matrix:
        busy: [false, true]
    uses: ./.github/workflows/run.yml
    with:
      command: make stress TESTFLAGS='-time 45m -busy=${{ matrix.busy }}'
      logs: stress-busy-${{ matrix.busy }}

  mutants:
    if: github.event.schedule == '47 4 * * 0'
    uses: ./.github/workflows/run.yml
    with:
      # Some mutants need PostgreSQL and PgBouncer, which .ci/run installs.
      command: bash .ci/run mutants
