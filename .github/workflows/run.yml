# Runs one command of ci.yml in a checkout of the repository.
name: Run

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      logs:
        description: The name under which to keep the output of the tests that failed in make stress.
        type: string
        default: ""

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      # Debian 12 packages PostgreSQL 15. The tests create network namespaces and mount tmpfs.
      image: golang:1.27-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases from the history.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ${{ inputs.command }}
      - if: failure() && inputs.logs != ''
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.logs }}
          path: bin/stress
